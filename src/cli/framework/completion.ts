/**
 * Shell completion. The scripts only call `PROGRAM __complete WORD...`, which answers in the format of cobra:
 * one candidate per line with a tab before its description, then `:DIRECTIVE`. Scripts that Kilo's programs
 * generated, and kubectl's completion of plugins, expect the same.
 */

import { shellQuote } from "../../text/index.ts";
import { type Action, defineAction } from "./command.ts";
import { EXIT, UsageError } from "./errors.ts";
import { booleanFlag } from "./flag-types.ts";
import type { Flag } from "./flags.ts";
import { linesOf, TAB } from "./lines.ts";

/** Written for kgctl. The name is replaced for other programs. */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_kgctl() {
  local line words
  # COMP_WORDS is split at = and :, so split the line itself.
  read -ra words <<<"\${COMP_LINE:0:COMP_POINT}"
  [[ \${COMP_LINE:COMP_POINT-1:1} == " " ]] && words+=("")
  COMPREPLY=()
  while IFS=$'\\t' read -r line _; do
    case $line in
      :0) compopt -o default ;;
      :*) ;;
      *) COMPREPLY+=("$line") ;;
    esac
  done < <("$1" __complete "\${words[@]:1}" 2>/dev/null)
}
complete -F _kgctl kgctl
`,
  zsh: `#compdef kgctl
_kgctl() {
  local -a lines=("\${(@f)$("$words[1]" __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  [[ $PREFIX == -* ]] && compset -P '*='
  [[ $lines[-1] == :0 ]] && { _files; return }
  lines=("\${(@)\${(@)lines[1,-2]//:/\\\\:}/$'\\t'/:}")
  _describe kgctl lines
}
if [[ $funcstack[1] == _kgctl ]]; then _kgctl; else compdef _kgctl kgctl; fi
`,
  fish: `function __kgctl_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -l lines ($words[1] __complete $words[2..] "$current" 2>/dev/null)
  if test "$lines[-1]" = :0
    __fish_complete_path "$current"
  else
    set -l flag (string match -r -- '^-[^=]*=' "$current")
    string match -v -- ':*' $lines | string replace -r -- '^' "$flag"
  end
end
complete -c kgctl -f -a '(__kgctl_complete)'
`,
  powershell: `Register-ArgumentCompleter -Native -CommandName kgctl -ScriptBlock {
  param($current, $command, $cursor)
  $words = @($command.CommandElements | Where-Object { $_.Extent.EndOffset -lt $cursor } | ForEach-Object { $_.Extent.Text })
  # This is how every version of PowerShell can pass an empty argument.
  $PSNativeCommandArgumentPassing = 'Legacy'
  $arguments = @($words | Select-Object -Skip 1) + $(if ($current) { $current } else { '""' })
  $flag = if ($current -match '^-[^=]*=') { $Matches[0] } else { '' }
  & $words[0] __complete @arguments 2>$null | Where-Object { $_ -notlike ':*' } | ForEach-Object { $flag + $_.Split([char]9)[0] }
}
`,
};

/** @param subject what is completed, for the help text */
export function completionAction(program: string, subject: string): Action {
  const shells = Object.keys(SCRIPTS);
  const command = `${program} completion`;
  return defineAction({
    usage: shells.join("|"),
    description: `Completes ${subject}. Load it with \`source <(${command} bash)\`, \`source <(${command} zsh)\`, \`${command} fish | source\` or \`${command} powershell | Out-String | Invoke-Expression\`.`,
    flags: {
      noDescriptions: booleanFlag({
        name: "no-descriptions",
        default: false,
        help: "Do not describe the candidates",
      }),
    },
    operands: [{ name: "SHELL", complete: shells }],
    async run({ noDescriptions }, io, _given, [shell = ""]) {
      if (!shells.includes(shell))
        throw new UsageError(
          `cannot complete for this shell: expected one of ${shells.join(", ")} (${shell})`,
        );
      const script = SCRIPTS[shell]?.replaceAll("kgctl", program) ?? "";
      io.print(linesOf(noDescriptions ? script.replace(" __complete ", " __completeNoDesc ") : script));
      return EXIT.ok;
    },
  });
}

const DIRECTIVE = { files: 0, noFiles: 4 };

export type Candidate = readonly [word: string, description?: string];

export type Candidates = readonly Candidate[] | "files";

export function asksForCompletion([first]: readonly string[]): boolean {
  return first === "__complete" || first === "__completeNoDesc";
}

/**
 * Answers `__complete` and `__completeNoDesc`.
 * @param args the words after the program's name, ending with the one to complete, which may be empty
 */
export async function completeWith(
  [request, ...args]: readonly string[],
  candidates: (typed: readonly string[], current: string) => Candidates | Promise<Candidates>,
): Promise<string[]> {
  const typed = args.slice(0, -1).filter((arg, index) => index > 0 || arg !== "help");
  const [, flag, current = args.at(-1) ?? ""] = /^(--[^=]+)=(.*)$/.exec(args.at(-1) ?? "") ?? [];
  const found = await candidates(flag === undefined ? typed : [...typed, flag], current);
  if (found === "files") return [`:${DIRECTIVE.files}`];
  // bash inserts a candidate into the command line without quoting it.
  const lines = found
    .filter(([word]) => word.startsWith(current) && shellQuote(word) === word)
    .map((candidate) => (request === "__complete" ? candidate.join(TAB) : candidate[0]));
  return [...lines, `:${DIRECTIVE.noFiles}`];
}

export function choices({ value = "" }: Flag<unknown>): Candidate[] {
  return /^[a-z|-]+$/.test(value) ? value.split("|").map((word) => [word]) : [];
}
