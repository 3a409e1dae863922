// The time of an aged cluster. It works in shifts, and between them the wall clocks of all nodes are set forward.
//
// Lifetimes end, and timers fall due, in the first minutes of a day. So throughout a shift on a whole day, values expire, and tombstones reach
// the end of their grace time. A shift half a day later has none of that, and the cluster has to come to rest.
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

export const DAY_MS = 86_400_000
const BUSY_MS = 120_000
const NOTICE_MS = 1_000

export class Calendar {
  /** Where the nodes read how far their clocks are ahead (force/wrong-clock.ts). */
  readonly file: string
  day = 0
  readonly #firstDayAt = Date.now()
  #aheadMs = 0

  constructor(file: string) {
    this.file = file
    writeFileSync(file, '0')
  }

  get now(): number {
    return Date.now() + this.#aheadMs
  }

  startOf(day: number): number {
    return this.#firstDayAt + day * DAY_MS
  }

  /** A random time in the first minutes of the day. */
  momentOn(day: number): number {
    return this.startOf(day) + randomInt(BUSY_MS)
  }

  /**
   * All clocks jump at the same moment. A node that jumped first would take its peers' old time for the right one, and end lifetimes a day early.
   * @param notify makes the nodes read the file
   */
  async skipTo(day: number, notify: () => void): Promise<void> {
    const at = Date.now() + NOTICE_MS
    const aheadMs = this.startOf(day) - at
    writeFileSync(this.file, `${aheadMs} ${at}`)
    notify()
    while (Date.now() < at) await setTimeout(at - Date.now())
    this.day = day
    this.#aheadMs = aheadMs
  }
}
