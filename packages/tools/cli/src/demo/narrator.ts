// Prints the output of the demo: text for people, or with --json one JSON object per line for
// programs.

import { columns, type Terminal } from '@halley/cli-kit'

export interface Narrator {
  /** Prints a heading, for people. */
  chapter(title: string): void
  /** Prints an explanation, for people. */
  say(text: string): void
  /** Prints the source of an object, for people. */
  code(source: string): void
  /** Prints a table, for people. */
  rows(rows: readonly (readonly string[])[]): void
  /** Prints an event, for programs. */
  event(event: string, details: object): void
}

export function narratorFor(terminal: Terminal, json: boolean): Narrator {
  const nothing = () => {}
  if (json) {
    const event = (name: string, details: object) =>
      terminal.out(JSON.stringify({ event: name, ...details }))
    return { chapter: nothing, say: nothing, code: nothing, rows: nothing, event }
  }
  let first = true
  return {
    chapter: (title) => {
      terminal.out(`${first ? '' : '\n'}${title}`, 'bold')
      first = false
    },
    say: (text) => terminal.out(`  ${text}`),
    code: (source) => terminal.out(source.trimEnd().replace(/^/gm, '    ')),
    rows: (rows) => terminal.out(columns(rows.map((row) => ['', ...row]))),
    event: nothing
  }
}
