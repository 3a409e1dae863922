// Checks `halley lab crawl --every` against a network whose churn is known: nodes come and go by a
// schedule, in real time. Meanwhile the crawler is killed and started again, and later its link
// fails for a crawl.
// The median session length that it reports has to be within one interval of the true one.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { readTrace } from '../../../../packages/measuring/lab/src/overlay/trace.ts'
import { quantile } from '../../../../packages/measuring/lab/src/results/statistics.ts'
import { type Internet, ip4 } from '../../../support/internet.ts'
import { requireInstalled } from '../../../support/parts.ts'
import { LAUNCHER } from '../../../support/program.ts'
import { until } from '../../../support/wait.ts'
import { LIBTORRENT_MODULE } from '../../interop/clients.ts'
import { type Kind, PROGRAMS, startMachines } from './machines.ts'

/** The interval between crawls. A Mainline node that does not answer delays a crawl by 12 s. */
const EVERY_MS = 15_000
/** The nodes that stay throughout, and those that come and go. */
const [STAYING, VISITING] = [4, 15]
/**
 * When each event happens, in multiples of `EVERY_MS`. The first node, where the crawls begin,
 * leaves before the crawler is killed and restarted. The outage lasts as long as a failed crawl,
 * which is up to four intervals. The end of a session during the outage cannot be timed to one
 * interval, so the outage comes after most sessions have ended.
 */
const AT = { firstLeaves: 3.4, kill: 5.1, outage: 10.9, end: 17.9 }

/** Sessions of 2 to 6.2 intervals. Every third node returns under its id. */
function sessionsOf(visitor: number): [from: number, to: number][] {
  const from = 1.2 + 0.37 * ((7 * visitor) % VISITING)
  const to = from + 2 + 0.3 * visitor
  return visitor % 3 === 0 && visitor < 12
    ? [
        [from, to],
        [to + 2.6, to + 6.1]
      ]
    : [[from, to]]
}

export async function runChurn(internet: Internet, kind: Kind): Promise<void> {
  requireInstalled([LIBTORRENT_MODULE])
  const { call, start } = await startMachines(internet, kind)
  const staying: { name: number; address: string }[] = []
  const arrive = async (name: number) => {
    const node = await start(name, ip4(10 + name))
    await call(
      'meet',
      name,
      staying.map(({ address }) => address)
    )
    // libtorrent names a node only once that has answered it.
    for (const other of staying) await call('meet', other.name, [node.address])
    return node
  }
  for (let name = 1; name <= STAYING; name++) staying.push(await arrive(name))
  const first = await arrive(0)

  const machine = await internet.server('crawler', 9)
  const out = mkdtempSync(join(tmpdir(), 'halley-crawls-'))
  process.once('exit', () => rmSync(out, { recursive: true }))
  const words = [
    'lab',
    'crawl',
    PROGRAMS[kind].flag,
    first.address,
    '--every',
    `${EVERY_MS}ms`,
    '--out',
    out,
    '--json'
  ]
  let crawler = internet.start(machine, [LAUNCHER, ...words])
  const restart = async () => {
    crawler.kill('SIGKILL')
    await once(crawler, 'exit')
    crawler = internet.start(machine, [LAUNCHER, ...words])
  }

  const outage = async () => {
    internet.filter(`ip saddr ${ip4(9)} drop`)
    await until(
      () => /failed|partial/.test(readFileSync(join(out, 'crawls.csv'), 'utf8')),
      'a crawl in the outage'
    )
    internet.filter('accept')
  }
  const outages: Promise<void>[] = []

  const lengths: number[] = []
  const events: [at: number, act: () => unknown][] = [
    [AT.firstLeaves, () => call('stop', first.name)],
    [AT.kill, restart],
    [AT.outage, () => void outages.push(outage())],
    [AT.end, () => crawler.kill('SIGINT')]
  ]
  for (let visitor = 0; visitor < VISITING; visitor++)
    for (const [from, to] of sessionsOf(visitor)) {
      const name = 1 + STAYING + visitor
      let came = 0
      const come = () => {
        came = steadyMs()
        return arrive(name)
      }
      const go = () => {
        lengths.push(steadyMs() - came)
        return call('stop', name)
      }
      events.push([from, come], [to, go])
    }
  await until(() => existsSync(join(out, 'report.html')), 'the start of the crawler')
  const began = steadyMs()
  for (const [at, act] of events.sort(([a], [b]) => a - b)) {
    await pause(Math.max(0, began + at * EVERY_MS - steadyMs()))
    await act()
  }

  await Promise.all(outages)
  const { median, sessions, crawls, latest } = JSON.parse(await text(crawler.stdout!))
  const truth = quantile(
    lengths.sort((a, b) => a - b),
    0.5
  )
  console.log(`${kind}: crawls ${JSON.stringify(crawls)}`)
  console.table({
    truth: { ended: lengths.length + 1, open: STAYING, lost: 0, 'median ms': Math.round(truth) },
    crawl: { ...sessions, 'median ms': median.ms }
  })
  assert.ok(Math.abs(median.ms - truth) <= EVERY_MS, 'the median is within one interval')
  const trace = readTrace(join(out, 'sessions.csv'), assert.fail).flat()
  assert.equal(trace.filter(({ to }) => to === Number.POSITIVE_INFINITY).length, sessions.open)
  // Ctrl-C may cut off the visit to a node that stays, whose session is then lost.
  if (latest.status === 'interrupted') assert.ok(sessions.open > 0 && sessions.open <= STAYING)
  else assert.equal(sessions.open, STAYING)
}
