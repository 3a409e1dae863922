// A rolling upgrade from the previous release. Its five nodes are replaced with current ones, one
// at a time and under load. Every second node is killed, and the others are stopped. Twice
// on the way, the network splits. No acknowledged write may be lost. At the end, the previous
// release opens the same folders again, and must have everything too.
//
//   node test/releases/upgrade/main.ts [--placement xor|ring]
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { steadyMs } from '@halley/clock'
import { Processes } from '../../faults/force/processes.ts'
import { Proxies } from '../../faults/force/proxies.ts'
import { LAUNCHER } from '../../support/program.ts'
import { LIMIT_MS, until } from '../../support/wait.ts'
import { checkOut, importFrom, launcherIn, PREVIOUS_RELEASE, ROOT } from './checkout.ts'
import { Classes } from './classes.ts'
import { Clients, type Tally } from './clients.ts'
import { Ledger } from './ledger.ts'
import { Libraries } from './libraries.ts'
import { load } from './load.ts'
import { Network, type Sides } from './network.ts'
import { Pace } from './pace.ts'
import { partition } from './partition.ts'
import { Runs } from './runs.ts'
import { Tallies } from './tallies.ts'

/** How many writes must be acknowledged after each replacement, however slow the machine is. */
const WRITES = 50

/**
 * The partition that follows the replacement of a node: first current nodes against previous ones,
 * and then both releases on each side.
 */
const PARTITIONS: Readonly<Record<string, Sides>> = {
  n2: [
    ['n1', 'n2'],
    ['n3', 'n4', 'n5']
  ],
  n3: [
    ['n1', 'n4'],
    ['n2', 'n3', 'n5']
  ]
}

/** Returns whether nothing was lost. */
async function upgrade(
  processes: Processes,
  proxies: Proxies,
  placement: string,
  signal: AbortSignal
): Promise<boolean> {
  const checkout = processes.folderOf('release')
  // Compiled code is cached by its path, so that of the release would only fill the cache of this
  // checkout.
  process.env.NODE_COMPILE_CACHE = processes.folderOf('compiled')
  await checkOut(PREVIOUS_RELEASE, checkout, signal)
  const { classCode } = await importFrom<typeof import('../../support/class-code.ts')>(
    checkout,
    'test/support/class-code.ts'
  )

  const network = await Network.start(processes, proxies, placement, launcherIn(checkout))
  const clients = new Clients(network.urls)
  const classes = new Classes(network)
  const ledger = new Ledger(network)
  const runs = new Runs(network)
  const tallies = new Tallies(clients)
  await classes.deploy(0, classCode)
  await ledger.deploy(classCode)
  await runs.deploy(classCode)
  await using previous = await Libraries.connect(network, 'previous', checkout)
  await using current = await Libraries.connect(network, 'current', ROOT)

  const pace = new Pace()
  const begin = (step: string): void => {
    clients.begin(step)
    say(`${placement}: ${step}`)
  }
  /** Returns the load to full speed, and waits until each kind of client has made progress. */
  const progress = async () => {
    const [writes, calls, started] = [clients.acknowledged, ledger.count, runs.count]
    pace.hurry()
    await until(
      () => clients.acknowledged >= writes + WRITES && ledger.count > calls && runs.count > started,
      () => `the clients to make progress; faults: ${network.faults.join('; ')}`,
      3 * LIMIT_MS
    )
    await previous.use()
    await current.use()
  }
  const checkAll = async () => {
    tallies.expectBeats()
    await clients.check()
    await previous.checkEntries()
    await current.checkEntries()
  }

  begin('no node is current')
  await tallies.create(network, classCode)
  const working = Promise.all([load(clients, ['a', 'b'], pace), tallies.work(pace)])
  const booking = ledger.work(pace).catch((error) => network.faults.push(`${error}`))
  const running = runs.work(pace).catch((error) => network.faults.push(`${error}`))
  await progress()
  for (const [at, name] of network.names.entries()) {
    const how = at % 2 === 0 ? 'stop' : 'kill'
    begin(`${name} becomes current (${how})`)
    await network.mayStop(at)
    // The node stops with requests in flight.
    const writes = clients.acknowledged
    pace.hurry()
    await until(() => clients.acknowledged > writes)
    await network.replace(name, LAUNCHER, how)
    await progress()
    await classes.deploy(at)
    const sides = PARTITIONS[name]
    if (sides !== undefined) {
      begin(`${sides[0].join(' and ')} are cut off`)
      await partition(network, clients, pace, sides, [
        (url) => tallies.addToAll(url),
        (url) => previous.addEntry(url),
        (url) => current.addEntry(url)
      ])
    }
    await network.expectAllUnderstood()
  }
  begin('all nodes are current')
  await runs.redeploy()
  await progress()
  pace.end()
  await Promise.all([working, booking, running])
  begin('all is read at every node')
  await checkAll()

  begin('all nodes go back, and all is read again')
  const waiting = await runs.start('declared')
  await network.replaceAll(launcherIn(checkout))
  await checkAll()
  await ledger.check()
  await classes.check()
  await runs.finish(waiting)
  await network.expectAllUnderstood()
  clients.end()

  const total = totalOf(clients.tallies)
  for (const line of table([...clients.tallies, total])) say(line)
  say(`  ${ledger.count} calls of an ordered instance, each with a row and a message`)
  say(`  ${runs.count} runs of workflows, each with two calls, a sleep and a race`)
  for (const [remark, times] of [...clients.remarks].sort((a, b) => b[1] - a[1]))
    say(`  ${times} ${remark}`)
  for (const [loss, seen] of [...clients.losses].slice(0, 20))
    say(`LOST ${loss}; ${seen.join(', ')}`)
  for (const fault of network.faults) say(`FAULT ${fault}`)
  return total.lost === 0 && total.unanswered === 0 && network.faults.length === 0
}

function totalOf(tallies: readonly Tally[]): Tally {
  return tallies.reduce((sum, tally) => ({
    step: 'together',
    startedAt: sum.startedAt,
    endedAt: tally.endedAt,
    requests: sum.requests + tally.requests,
    retried: sum.retried + tally.retried,
    unanswered: sum.unanswered + tally.unanswered,
    longestMs: Math.max(sum.longestMs, tally.longestMs),
    acknowledged: sum.acknowledged + tally.acknowledged,
    lost: sum.lost + tally.lost
  }))
}

function table(tallies: readonly Tally[]): string[] {
  const rows = [
    ['step', 'seconds', 'requests', 'retried', 'unanswered', 'longest wait, s', 'writes', 'lost'],
    ...tallies.map((tally) => [
      tally.step,
      ((tally.endedAt - tally.startedAt) / 1_000).toFixed(0),
      ...[tally.requests, tally.retried, tally.unanswered].map(String),
      (tally.longestMs / 1_000).toFixed(1),
      ...[tally.acknowledged, tally.lost].map(String)
    ])
  ]
  const widths = rows[0]!.map((_, at) => Math.max(...rows.map((row) => row[at]!.length)))
  return rows.map(([step = '', ...cells]) =>
    [step.padEnd(widths[0]!), ...cells.map((cell, at) => cell.padStart(widths[at + 1]!))].join('  ')
  )
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}

async function main(signal: AbortSignal): Promise<boolean> {
  const { values } = parseArgs({ options: { placement: { type: 'string', default: 'xor' } } })
  const interrupted = once(signal, 'abort').then(() => Promise.reject(signal.reason))
  const processes = await Processes.create()
  const proxies = new Proxies('upgrade')
  try {
    return await Promise.race([upgrade(processes, proxies, values.placement, signal), interrupted])
  } finally {
    await processes.close()
    await proxies.close()
  }
}

const ending = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => ending.abort(new Error(`ended by ${signal}`)))
const begun = steadyMs()
const isGood = await main(ending.signal).catch((error: Error) => {
  process.stderr.write(
    `upgrade: ${ending.signal.aborted ? ending.signal.reason.message : error.stack}\n`
  )
  return undefined
})
if (isGood !== undefined)
  say(
    `${isGood ? 'nothing was lost' : 'FAILED'}, after ${((steadyMs() - begun) / 60_000).toFixed(0)} minutes`
  )
// Clients may still wait for nodes that are gone.
process.exit(isGood === true ? 0 : 1)
