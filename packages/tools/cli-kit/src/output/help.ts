// Fits `--help` to the terminal. Commander wraps only its own lists, and gives that up if one of
// their terms is long.
import { type Command, Help } from 'commander'

export class FittedHelp extends Help {
  override helpWidth = process.stdout.columns || 80
  override minWidthToWrap = 0

  override padWidth(command: Command, helper: Help): number {
    return this.#termWidth(super.padWidth(command, helper))
  }

  /**
   * A list of commands shows the first sentence of each description. The command's own help has the
   * rest.
   */
  override subcommandDescription(command: Command): string {
    return super.subcommandDescription(command).replace(/(?<=\.) .*/s, '')
  }

  /** A term that is wider than its column gets a line of its own. */
  override formatItem(term: string, termWidth: number, description: string, helper: Help): string {
    return term.length > termWidth && description !== ''
      ? `  ${term}\n${super.formatItem('', termWidth, description, helper)}`
      : super.formatItem(term, termWidth, description, helper)
  }

  /** Terms and their descriptions, laid out like the options. */
  list(rows: readonly (readonly string[])[]): string {
    const width = this.#termWidth(Math.max(...rows.map(([term = '']) => term.length)))
    return rows.map(([term = '', text = '']) => this.formatItem(term, width, text, this)).join('\n')
  }

  /**
   * A long command continues after a backslash, so that it can still be pasted. Quoted text stays
   * whole, and a flag with its value.
   */
  example(command: string): string {
    const lines: string[] = []
    let line = '  $'
    for (const [word] of command.matchAll(/(?:--\S+ (?!-))?(?:'[^']*'|"[^"]*"|\S)+/g)) {
      if (`${line} ${word} \\`.length > this.helpWidth) {
        lines.push(line)
        line = '     '
      }
      line += ` ${word}`
    }
    return [...lines, line].join(' \\\n')
  }

  /** The width of the column of terms, which takes at most 40 % of a line. */
  #termWidth(longest: number): number {
    return Math.min(longest, Math.floor(this.helpWidth * 0.4))
  }
}
