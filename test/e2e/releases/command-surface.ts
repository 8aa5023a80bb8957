import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const MANIFEST = join(import.meta.dirname, '../../../oclif.manifest.json');

/** The commands by their ids, such as `kv:put`. */
export type CommandSurface = Readonly<Record<string, Command>>;

interface Command {
  readonly aliases: readonly string[];
  /** False if the command takes more arguments than it names. */
  readonly strict: boolean;
  readonly args: readonly Parameter[];
  readonly flags: Readonly<Record<string, Flag>>;
}

interface Parameter {
  readonly name: string;
  readonly required?: boolean | undefined;
  /** The only values that it takes. */
  readonly options?: readonly string[] | undefined;
}

interface Flag extends Parameter {
  readonly type: string;
  readonly char?: string | undefined;
  readonly aliases?: readonly string[] | undefined;
  readonly multiple?: boolean | undefined;
  readonly default?: string | undefined;
}

/** The parts of oclif.manifest.json that are read here. */
interface Manifest {
  readonly commands: Readonly<
    Record<
      string,
      Pick<Command, 'aliases' | 'strict'> & {
        readonly args: Readonly<Record<string, Parameter>>;
        readonly flags: Readonly<Record<string, Flag & { hidden?: boolean; description?: string }>>;
      }
    >
  >;
}

/** Commands, arguments and flags, by the manifest that the program itself uses. Without hidden flags. */
export function commandSurface(): CommandSurface {
  const { commands }: Manifest = JSON.parse(readFileSync(MANIFEST, 'utf8'));
  const surfaces = Object.entries(commands).map(([id, { aliases, strict, args, flags }]) => {
    const shown = Object.values(flags).filter(({ hidden }) => hidden !== true);
    const command: Command = {
      aliases,
      strict,
      args: Object.values(args).map(({ name, required, options }) => ({ name, required, options })),
      flags: Object.fromEntries(
        shown.map(({ name, required, options, type, char, aliases, multiple, description = '' }) => [
          name,
          { name, required, options, type, char, aliases, multiple, default: defaultIn(description) },
        ]),
      ),
    };
    return [id, command] as const;
  });
  return Object.fromEntries(surfaces);
}

/** The value in "Default: 5.", if it is one word. */
function defaultIn(description: string): string | undefined {
  return /Default: (\S+)\.( |$)/.exec(description)?.[1];
}

/** What a script that was written for the first commands cannot rely on in the second. */
export function compareCommands(was: CommandSurface, is: CommandSurface): readonly string[] {
  return Object.entries(was).flatMap(([id, before]) => {
    const command = `raft ${id.replaceAll(':', ' ')}`;
    const now = is[id] ?? Object.values(is).find(({ aliases }) => aliases.includes(id));
    if (now === undefined) return [`${command} is missing`];
    return [
      ...(!before.strict && now.strict ? [`${command} takes fewer arguments`] : []),
      ...compareArgs(command, before.args, now.args),
      ...compareFlags(command, before.flags, now.flags),
    ];
  });
}

function compareArgs(command: string, was: readonly Parameter[], is: readonly Parameter[]): readonly string[] {
  const added = is.slice(was.length).filter(({ required }) => required);
  return [
    ...was.flatMap((before, i) => compareParameter(`${command} ${before.name.toUpperCase()}`, before, is[i])),
    ...added.map(({ name }) => `${command} requires the new argument ${name.toUpperCase()}`),
  ];
}

function compareFlags(command: string, was: Command['flags'], is: Command['flags']): readonly string[] {
  const find = (name: string): Flag | undefined =>
    is[name] ?? Object.values(is).find(({ aliases }) => aliases?.includes(name));
  const added = Object.values(is).filter(({ name, required }) => required && was[name] === undefined);
  return [
    ...Object.values(was).flatMap((before) => {
      const flag = `${command} --${before.name}`;
      const now = find(before.name);
      const lostAliases = (before.aliases ?? []).filter((alias) => find(alias) === undefined);
      return [
        ...compareParameter(flag, before, now),
        ...(now === undefined ? [] : compareFlag(flag, before, now)),
        ...lostAliases.map((alias) => `${command} --${alias} is missing`),
      ];
    }),
    ...added.map(({ name }) => `${command} requires the new flag --${name}`),
  ];
}

function compareFlag(flag: string, was: Flag, is: Flag): readonly string[] {
  return [
    ...(was.type === is.type ? [] : [`${flag} is of type ${is.type}, not ${was.type}`]),
    ...(was.char === undefined || was.char === is.char ? [] : [`${flag} has no short form -${was.char}`]),
    ...(was.multiple && !is.multiple ? [`${flag} can be given only once`] : []),
    ...(was.default === undefined || was.default === is.default
      ? []
      : [`${flag} has the default ${is.default}, not ${was.default}`]),
  ];
}

function compareParameter(what: string, was: Parameter, is: Parameter | undefined): readonly string[] {
  if (is === undefined) return [`${what} is missing`];
  const refused = is.options === undefined ? [] : (was.options ?? ['other values']);
  return [
    ...(!was.required && is.required ? [`${what} is now required`] : []),
    ...refused.filter((value) => !is.options?.includes(value)).map((value) => `${what} refuses ${value}`),
  ];
}
