// What one event does to an object, as a table. Each row: the request, the object that the quorum
// knows, the handlers' answers in the order in which they are asked, and the one commit or response
// that follows.
//
// A row is short for a scenario, in the notation of scenario.ts. Its event is turn 1, at the time
// 100, so `x@99` has expired.
import { it } from 'node:test'
import { scenario } from './scenario.ts'

export interface Row {
  readonly it: string
  /** `put x over a1`, `get payload`, `delete` */
  readonly does: string
  /** The record that the quorum read returns: `{a1} a1=x`, or `{}` for none. */
  readonly meets: string
  /** `put x → keep x`: what a handler is asked, and what it decides. */
  readonly asks?: readonly string[]
  /**
   * The commit or the response. It reads `permit → commit …` if the write needs permission first.
   */
  readonly ends: string
}

/** Registers one test for each row. */
export function rows(table: readonly Row[]): void {
  for (const row of table) {
    it(row.it, () => {
      const asked = /\/(\d\.\d\.\d)/.exec(row.does)?.[1]
      const read = asked === undefined ? 'read 1' : `read 1 as ${asked}`
      const lines = [`> arrive 1 ${row.does}`, read, `> reconciled 1 ${row.meets}`]
      for (const ask of row.asks ?? []) {
        const [asked, decided] = ask.split(' → ')
        lines.push(`invoke 1 ${asked}`, `> finished 1 ${decided}`)
      }
      const ends = row.ends.replace(/^permit → /, 'permit 1\n> permitted 1 yes\n')
      scenario([...lines, ends].join('\n'))
    })
  }
}
