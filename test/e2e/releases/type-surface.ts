import { join } from 'node:path';
import ts from 'typescript';

const ROOT = join(import.meta.dirname, '../../..');
const DIST = join(ROOT, 'dist');

/** How deep types are followed. Those further inside say little, and there are thousands. */
const DEPTH_MAX = 5;

/**
 * The types of the library, by their places: `createClient(0).servers` is in the first argument, and `createClient()` is
 * the result. The names of types do not matter, so a type that is not exported can be renamed.
 */
export type TypeSurface = Readonly<Record<string, Place>>;

export interface Place {
  /** Whether a program gives the value to the library, gets it, or both. */
  readonly flow: Flow;
  /** What the value can be: `string`, `"leader"`, `object`, `function`, or the name of a class. */
  readonly types: readonly string[];
  readonly isOptional?: true;
}

type Flow = 'given' | 'got' | 'both';

const OPPOSITE = { given: 'got', got: 'given', both: 'both' } as const;

/** Reads the declarations in dist. */
export function typeSurface(): TypeSurface {
  return new TypeWalk().surface();
}

class TypeWalk {
  readonly #entry: ts.SourceFile;
  readonly #checker: ts.TypeChecker;
  readonly #places = new Map<string, Place>();

  constructor() {
    const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.json'), ts.sys.readFile);
    const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, ROOT);
    const program = ts.createProgram([join(DIST, 'index.d.ts')], options);
    const entry = program.getSourceFile(join(DIST, 'index.d.ts'));
    if (entry === undefined) throw new Error('Build first: npm run build');
    this.#entry = entry;
    this.#checker = program.getTypeChecker();
  }

  surface(): TypeSurface {
    const library = this.#checker.getSymbolAtLocation(this.#entry);
    for (const exported of library === undefined ? [] : this.#checker.getExportsOfModule(library)) {
      const isAlias = (exported.flags & ts.SymbolFlags.Alias) !== 0;
      this.#export(exported.name, isAlias ? this.#checker.getAliasedSymbol(exported) : exported);
    }
    return Object.fromEntries(this.#places);
  }

  #export(name: string, symbol: ts.Symbol): void {
    if (symbol.flags & ts.SymbolFlags.Class) {
      const constructors = this.#checker.getTypeOfSymbol(symbol).getConstructSignatures();
      this.#note(`new ${name}`, 'got', 'function');
      this.#signatures(constructors, `new ${name}`, 'got', []);
      this.#note(name, 'got', 'object');
      this.#properties(this.#checker.getDeclaredTypeOfSymbol(symbol), name, 'got', []);
    } else if (symbol.flags & ts.SymbolFlags.Value) {
      this.#type(this.#checker.getTypeOfSymbol(symbol), name, 'got', []);
    } else {
      this.#type(this.#checker.getDeclaredTypeOfSymbol(symbol), name, 'both', []);
    }
  }

  /** `within` are the types around this one: one that contains itself is followed once. */
  #type(type: ts.Type, path: string, flow: Flow, within: readonly ts.Type[]): void {
    if (within.length > DEPTH_MAX || within.includes(type)) return;
    for (const part of type.isUnion() ? type.types : [type]) this.#part(part, path, flow, [...within, type]);
  }

  #part(type: ts.Type, path: string, flow: Flow, within: readonly ts.Type[]): void {
    const symbol = type.getSymbol();
    const calls = type.getCallSignatures();
    if ((type.flags & ts.TypeFlags.Object) === 0) {
      // A program sees only the name of a branded string or number.
      this.#note(path, flow, type.aliasSymbol?.name ?? this.#checker.typeToString(type));
    } else if (calls.length > 0) {
      this.#note(path, flow, 'function');
      this.#signatures(calls, path, flow, within);
    } else if (symbol !== undefined && isNamed(symbol)) {
      this.#note(path, flow, symbol.name);
      // Only its content counts for the depth: `Promise<readonly string[]>` is as deep as `string`.
      const around = within.slice(0, -1);
      const args = this.#checker.getTypeArguments(type as ts.TypeReference);
      for (const [i, arg] of args.entries()) this.#type(arg, `${path}<${i}>`, flow, around);
    } else {
      this.#note(path, flow, 'object');
      this.#properties(type, path, flow, within);
    }
  }

  #properties(type: ts.Type, path: string, flow: Flow, within: readonly ts.Type[]): void {
    // The others are private fields and symbols.
    const properties = type.getProperties().filter(({ name }) => /^(?!__)\w/.test(name));
    for (const property of properties) {
      const isOptional = (property.flags & ts.SymbolFlags.Optional) !== 0;
      this.#value(property, `${path}.${property.name}`, flow, within, isOptional);
    }
  }

  #signatures(signatures: readonly ts.Signature[], path: string, flow: Flow, within: readonly ts.Type[]): void {
    for (const signature of signatures) {
      for (const [i, parameter] of signature.getParameters().entries()) {
        const declaration = parameter.valueDeclaration;
        const isOptional =
          declaration !== undefined && ts.isParameter(declaration) && this.#checker.isOptionalParameter(declaration);
        this.#value(parameter, `${path}(${i})`, OPPOSITE[flow], within, isOptional);
      }
      this.#type(signature.getReturnType(), `${path}()`, flow, within);
    }
  }

  /** A property or a parameter. */
  #value(symbol: ts.Symbol, path: string, flow: Flow, within: readonly ts.Type[], isOptional: boolean): void {
    const type = this.#checker.getTypeOfSymbolAtLocation(symbol, symbol.valueDeclaration ?? this.#entry);
    this.#type(isOptional ? this.#checker.getNonNullableType(type) : type, path, flow, within);
    const place = this.#places.get(path);
    if (isOptional && place !== undefined) this.#places.set(path, { ...place, isOptional });
  }

  #note(path: string, flow: Flow, type: string): void {
    const place = this.#places.get(path);
    const types = new Set([...(place?.types ?? []), type]);
    this.#places.set(path, { ...place, flow, types: [...types].sort() });
  }
}

/** Whether a program sees the name of a type, not its properties: of a class, and of all that is built in. */
function isNamed(symbol: ts.Symbol): boolean {
  const isOwn = symbol.declarations?.some((each) => each.getSourceFile().fileName.startsWith(DIST)) === true;
  return !isOwn || (symbol.flags & ts.SymbolFlags.Class) !== 0;
}
