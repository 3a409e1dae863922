// The workflow whose journals are recorded (record.ts). Each scene ends within six hours, and gets
// the signals that plays.ts lists for it. Signals and cancellations come at whole hours and timers
// are due in between, so the result does not depend on the latency of a step. What does depend on
// it is only logged.
//
// The journals of the previous release must replay with this file, so add scenes, but change none.
import { comet } from '@halley/aso'

interface Ledger {
  add(line: string): number
  refuse(): never
}

const MINUTE = 60_000

const seen: string[] = []
const glance = (what: unknown) => console.log(JSON.stringify([what, Date.now(), Math.random()]))
const note = (what: unknown) => {
  seen.push(JSON.stringify(what ?? null))
  glance(what)
}
const codeOf = (error: unknown) => {
  const { code, name } = error as { code?: unknown; name: string }
  return typeof code === 'string' ? code : name
}

const ledger = () => comet.object<Ledger>('ledger', comet.runId)
const sleep = (minutes: number) => comet.sleep(minutes * MINUTE).then(() => `slept ${minutes}`)
const timer = (minutes: number) =>
  new Promise((resolve) => setTimeout(resolve, minutes * MINUTE, `timer ${minutes}`))
const receive = (name: string, minutes: number) =>
  comet.receive(name, { timeout: minutes * MINUTE })
const post = async (body: string) =>
  (await fetch('https://echo.test/', { method: 'POST', body })).text()

const SCENES = {
  /** A `receive` that has lost a race takes no signal until it is awaited again. */
  async signals() {
    const late = comet.receive('b')
    note(await Promise.race([comet.receive('a'), late, sleep(200)]))
    note(await Promise.race([comet.receive('a'), comet.receive('c'), comet.sleep(90 * MINUTE)]))
    note(await late)
    note(await Promise.all([receive('a', 100), receive('a', 100), receive('c', 10)]))
    note(await Promise.any([comet.receive('c'), comet.receive('b')]))
  },

  /** Timers that are due at the same time fire in the order in which they were set. */
  async timers() {
    const interval = setInterval(note, 50 * MINUTE, 'interval')
    note(await Promise.race([timer(30), sleep(30), receive('never', 30)]))
    note(await Promise.race([sleep(45), timer(45), comet.receive('a')]))
    clearTimeout(setTimeout(note, MINUTE, 'cleared'))
    await Promise.all(
      [sleep(70), timer(20), timer(70), receive('never', 20)].map((wait) => wait.then(note))
    )
    clearInterval(interval)
    const timeout = AbortSignal.timeout(80 * MINUTE)
    const aborted = new Promise((_, reject) =>
      timeout.addEventListener('abort', () => reject(timeout.reason))
    )
    note(await Promise.race([aborted, receive('never', 100)]).catch(codeOf))
    note(await Promise.race([timer(90), comet.receive('a')]))
  },

  /** Steps against each other, and against waits. */
  async steps() {
    for (const round of ['one', 'two']) {
      glance(await Promise.race([ledger().add(round), post(round), comet.sleep(4), timer(0.0001)]))
      note(await Promise.race([post(`${round} again`), sleep(20)]))
      note(await Promise.any([ledger().refuse(), comet.receive('a'), sleep(90)]))
      note(await Promise.all([ledger().refuse(), post('lost'), sleep(10)]).catch(codeOf))
      note(await Promise.any([ledger().refuse(), ledger().refuse()]).catch(codeOf))
      const all = await Promise.allSettled([
        ledger().add('all'),
        ledger().refuse(),
        post('all'),
        sleep(15)
      ])
      note(all.map((one) => (one.status === 'fulfilled' ? one.value : codeOf(one.reason))))
    }
  },

  /** Branches that run beside each other, and the results of other runs. */
  async branches() {
    const child = comet.workflow('races', `${comet.runId} child`)
    const branch = async (name: string, minutes: number) => {
      for (const round of [1, 2]) note([name, round, (await receive(name, minutes)) ?? 'timed out'])
    }
    const parent = async () => {
      const result = child.run('child')
      note(await Promise.race([result, sleep(25)]))
      await child.signal('go', 'signalled')
      note(await Promise.race([result, sleep(200)]))
    }
    await Promise.all([branch('a', 100), branch('b', 140), parent()])
  },

  async child() {
    note(await Promise.all([comet.receive('go'), sleep(80)]))
  },

  /** Catches its cancellation, and finds out what it can still do. */
  async stubborn() {
    for (const wait of [
      () => timer(70),
      () => Promise.race([comet.receive('a'), timer(80)]),
      () => Promise.all([sleep(40), comet.receive('b')]),
      () => ledger().add('last'),
      () => sleep(40)
    ])
      note(await wait().catch(codeOf))
  }
}

export type Scene = keyof typeof SCENES

export default async function races(scene: Scene) {
  try {
    await SCENES[scene]()
  } catch (error) {
    note(codeOf(error))
  } finally {
    // A cancelled run has no result, so the ledger gets it too.
    await comet.cleanup(() => ledger().add(seen.join()))
  }
  return seen
}
