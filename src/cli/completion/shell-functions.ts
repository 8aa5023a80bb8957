// The shells' side of completion. Each function sends the line to `raft autocomplete line` on standard input, so that
// a secret in it stays out of the process list. If that command fails, the shell completes file names.

/** An alias or a function named `raft` may add flags, so it is used only if the program is not in PATH. */
const COMPLETER = '(command raft autocomplete line || eval raft autocomplete line) 2>/dev/null';

const BASH = `_raft_print_line() (
  # Before bash 4.3, COMP_POINT counts bytes instead of characters.
  [[ $BASH_VERSION == 3.* || $BASH_VERSION == 4.[012].* ]] && LC_ALL=C
  printf %s "\${COMP_LINE:0:COMP_POINT}"
)
_raft_autocomplete() {
  local mode word rest flag=
  # Bash replaces only what follows "=", unless the user has removed it from COMP_WORDBREAKS.
  [[ $2 == --*=* ]] && flag=\${2%%=*}=
  COMPREPLY=()
  {
    read -r mode
    while IFS=: read -r word rest; do COMPREPLY+=("$flag$word"); done
  } < <(_raft_print_line | ${COMPLETER})
  if [[ $mode == words ]]; then
    compopt +o default 2>/dev/null
  elif (( \${#COMPREPLY[@]} )); then
    compopt -o filenames 2>/dev/null
    while IFS= read -r word; do COMPREPLY+=("$word"); done < <(compgen -f -- "$2")
  fi
  return 0
}
complete -o bashdefault -o default -F _raft_autocomplete raft
`;

const ZSH = `#compdef raft
local -a lines choices
local result=1
lines=("\${(@f)$(print -rn -- "\${words[1,CURRENT-1]} $PREFIX" | ${COMPLETER})}")
choices=(\${lines[2,-1]})
compset -P 1 '--*='
_describe raft choices && result=0
[[ $lines[1] != words ]] && _files && result=0
return result
`;

/** By path in the cache directory. The start-up files of users lead to these paths, so they cannot change. */
export const SHELL_FUNCTIONS = {
  'autocomplete/functions/bash/raft.bash': BASH,
  'autocomplete/functions/zsh/_raft': ZSH,
};
