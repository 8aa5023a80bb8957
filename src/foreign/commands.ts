// The door for the commands that only other systems have. Their files in src/commands add the help.

export { SalvageCommand } from './etcd/cli/salvage-command.ts';
export { UndeleteCommand } from './etcd/cli/undelete-command.ts';
