// The timers of an aged cluster: in single objects, and in an ordered and an always-writable class. Each object has a repeating timer, which is
// overdue whenever a shift begins, and a one-shot timer that is due a week or more after it was set.
import { classCode } from '../../support/class-code.ts'
import { until } from '../../support/wait.ts'
import type { Network } from '../network.ts'
import type { Calendar } from './calendar.ts'

const OF_EACH_KIND = 20

const SET = "comet.setTimer('once', { at: dueAt }); comet.setTimer('again', { every: '6h' })"
const READ = 'return { once: this.once, again: this.again }'
const TICK = 'onTimer({ name }) { this[name] = Date.now() }'
const MERGE = `onMerge(siblings) {
  for (const name of ['once', 'again']) this[name] = Math.max(...siblings.map(({ state }) => state[name]))
}`

const objectCode = (dueAt: number): string =>
  `export default { once: 0, again: 0, onPut() { const dueAt = ${dueAt}; ${SET} }, onGet() { ${READ} }, ${TICK}, ${MERGE} }`

const alarmClass = (members: string): string => `import { comet } from 'halley-dht/object'
export default class Alarm {
  once = 0
  again = 0
  set(dueAt) { ${SET} }
  read() { ${READ} }
  ${TICK}
  ${members}
}`

/** When each timer has last run, or 0. */
interface Ticks {
  readonly once: number
  readonly again: number
}

export class Alarms {
  /** How many of its objects the count of copies includes. */
  readonly alwaysWritable = 2 * OF_EACH_KIND
  readonly #network: Network
  readonly #calendar: Calendar
  /** By the path that reads the object. */
  readonly #dueAt = new Map<string, number>()

  constructor(network: Network, calendar: Calendar) {
    this.#network = network
    this.#calendar = calendar
  }

  /** Sets one-shot timers for the days from `first` to `last`. */
  async set(first: number, last: number): Promise<void> {
    const network = this.#network
    await network.succeed('any', 'PUT', 'classes/ordered-alarm', await classCode(alarmClass('')))
    await network.succeed('any', 'PUT', 'classes/merging-alarm', await classCode(alarmClass(MERGE)))
    for (let number = 0; number < OF_EACH_KIND; number++) {
      const dueAt = this.#calendar.momentOn(first + (number % (last - first + 1)))
      await network.succeed('any', 'PUT', `objects/alarm-${number}`, objectCode(dueAt))
      this.#dueAt.set(`objects/alarm-${number}`, dueAt)
      for (const instance of [`classes/ordered-alarm/${number}`, `classes/merging-alarm/${number}`]) {
        await network.succeed('any', 'POST', `${instance}/set`, [dueAt])
        this.#dueAt.set(`${instance}/read`, dueAt)
      }
    }
  }

  /** Waits until all timers that are due have run, and none has run early. Returns how many one-shot timers have run. */
  async check(): Promise<number> {
    const { now, day } = this.#calendar
    let rung = 0
    for (const [path, dueAt] of this.#dueAt) {
      let ticks: Ticks = { once: 0, again: 0 }
      const hasRun = async (): Promise<boolean> => {
        const answer = path.endsWith('/read')
          ? await this.#network.succeed('any', 'POST', path, [])
          : await this.#network.succeed('any', 'GET', path)
        ticks = answer.value as Ticks
        const isOnceRight = ticks.once === 0 ? dueAt > now : ticks.once >= dueAt
        return isOnceRight && ticks.again >= this.#calendar.startOf(day)
      }
      await until(
        hasRun,
        () => `the timers of ${path}, due at ${dueAt}; at ${now} it has ${JSON.stringify(ticks)}`
      )
      if (ticks.once > 0) rung++
    }
    return rung
  }
}
