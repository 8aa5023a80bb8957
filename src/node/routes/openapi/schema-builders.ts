// Type-checked builders for OpenAPI schemas, named so that a definition reads like a type.

/**
 * An OpenAPI 3.0 schema that accepts every value of type `T`. The compiler checks this, so an API type cannot change
 * without its schema. `Schema<never>` stands for any schema.
 */
export interface Schema<in T> {
  readonly [keyword: string]: unknown;
  /** A phantom member that ties the schema to `T`. It is never set. */
  readonly accepts?: (value: T) => void;
}

interface Optional<in T> {
  readonly optional: Schema<T>;
}

/** The keys of any variant of a union. */
type KeyOf<T> = T extends unknown ? keyof T : never;
/** The type of key `K` across the variants of a union. It includes undefined if a variant lacks the key. */
type ValueAt<T, K> = T extends unknown ? (K extends keyof T ? T[K] : undefined) : never;

/** A schema for each property of `T`, wrapped in `Optional` if the property may be missing. */
type Properties<T> = {
  readonly [K in KeyOf<T>]: undefined extends ValueAt<T, K>
    ? Optional<Exclude<ValueAt<T, K>, undefined>>
    : Schema<ValueAt<T, K>>;
};

export const string: Schema<string> = { type: 'string' };
export const boolean: Schema<boolean> = { type: 'boolean' };
/** A count, an index or a term. */
export const integer: Schema<number> = { type: 'integer', format: 'int64' };
export const number: Schema<number> = { type: 'number' };
export const bytes: Schema<string> = { type: 'string', format: 'binary' };

export function enumeration<const V extends string>(...values: readonly V[]): Schema<V> {
  return { type: 'string', enum: values };
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  const keywords: object = schema;
  return { ...keywords, nullable: true };
}

export function array<T>(items: Schema<T>): Schema<readonly T[]> {
  return { type: 'array', items };
}

export function optional<T>(schema: Schema<T>): Optional<T> {
  return { optional: schema };
}

export function annotate<T>(description: string, schema: Schema<T>): Schema<T> {
  return { ...schema, description };
}

/**
 * Builds an object schema. It allows unknown properties, because later releases may add some. A union also becomes a
 * single object, in which properties that some variants lack are optional: client generators produce better code from
 * this than from `oneOf`.
 */
export function object<T>(properties: Properties<T>): Schema<T> {
  const entries = Object.entries<Schema<never> | Optional<never>>(properties);
  const required = entries.flatMap(([name, property]) => (isOptional(property) ? [] : [name]));
  return {
    type: 'object',
    // OpenAPI does not allow an empty `required` list.
    ...(required.length === 0 ? {} : { required }),
    properties: Object.fromEntries(
      entries.map(([name, property]) => [name, isOptional(property) ? property.optional : property]),
    ),
  };
}

function isOptional(property: Schema<never> | Optional<never>): property is Optional<never> {
  return 'optional' in property;
}
