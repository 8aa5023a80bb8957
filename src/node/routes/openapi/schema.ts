/**
 * A schema of OpenAPI 3.0 that accepts every value of type T. The compiler checks this, so a change of an API type
 * requires a change of its description.
 */
export interface Schema<in T> {
  readonly [keyword: string]: unknown;
  /** Only for the compiler. */
  readonly accepts?: (value: T) => void;
}

/** A property that may be missing. */
interface Optional<in T> {
  readonly optional: Schema<T>;
}

type KeyOf<T> = T extends unknown ? keyof T : never;
type ValueAt<T, K> = T extends unknown ? (K extends keyof T ? T[K] : undefined) : never;

type Properties<T> = {
  readonly [K in KeyOf<T>]: undefined extends ValueAt<T, K>
    ? Optional<Exclude<ValueAt<T, K>, undefined>>
    : Schema<ValueAt<T, K>>;
};

export const string: Schema<string> = { type: 'string' };
export const flag: Schema<boolean> = { type: 'boolean' };
/** A count, an index or a term. */
export const integer: Schema<number> = { type: 'integer', format: 'int64' };
/** A measurement. */
export const number: Schema<number> = { type: 'number' };
/** Any bytes. */
export const bytes: Schema<string> = { type: 'string', format: 'binary' };

export function choice<const V extends string>(...values: readonly V[]): Schema<V> {
  return { type: 'string', enum: values };
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  const keywords: object = schema;
  return { ...keywords, nullable: true };
}

export function list<T>(items: Schema<T>): Schema<readonly T[]> {
  return { type: 'array', items };
}

export function optional<T>(schema: Schema<T>): Optional<T> {
  return { optional: schema };
}

/** The same schema with a sentence about the value. */
export function about<T>(description: string, schema: Schema<T>): Schema<T> {
  return { ...schema, description };
}

/**
 * An object with these properties; later versions may add others. A union is one object, too, in which the properties that
 * not all of its types have are optional: generators make better code of this than of `oneOf`.
 */
export function object<T>(properties: Properties<T>): Schema<T> {
  const all = Object.entries<Schema<never> | Optional<never>>(properties);
  const required = all.flatMap(([name, property]) => (isOptional(property) ? [] : [name]));
  return {
    type: 'object',
    // An empty list is not allowed.
    ...(required.length === 0 ? {} : { required }),
    properties: Object.fromEntries(
      all.map(([name, property]) => [name, isOptional(property) ? property.optional : property]),
    ),
  };
}

function isOptional(property: Schema<never> | Optional<never>): property is Optional<never> {
  return 'optional' in property;
}
