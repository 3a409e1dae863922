// npm run upgrade [COMMIT …]: tests upgrades from earlier releases. Five nodes of a release are replaced with current ones and back, one at
// a time and under load, and nothing may be lost. Nodes of the releases before 0.3.0 must be refused, and are upgraded all at once
// (outdated.ts). For every release, one folder is opened by both versions in turn, and the archive and the topics serve what it has stored.
//
//   --placement ring|xor    only this one
//   --one-way               the five nodes are not rolled back
//   --no-folders            leaves out the folder that both versions open, the archive and the topics
//
// Ordered objects, classes and workflows are in use throughout a rolling upgrade. Every second node is killed, and the others are stopped
// cleanly.
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { steadyMs } from '@halley/clock'
import { Processes } from '../force/processes.ts'
import { LAUNCHER } from '../support/program.ts'
import { LIMIT_MS, until } from '../support/wait.ts'
import { upgradeApplications } from './applications.ts'
import { checkOut, launcherIn } from './checkout.ts'
import { Classes } from './classes.ts'
import { Clients, type Tally } from './clients.ts'
import { downgradeFields } from './fields.ts'
import { exchangeFolder } from './folder.ts'
import { INDEX_TURNS } from './indexes.ts'
import { Ledger } from './ledger.ts'
import { load } from './load.ts'
import { Network } from './network.ts'
import { skipReleases } from './outdated.ts'
import { Pace } from './pace.ts'
import { hasClasses, hasCurrentFormat, isModern } from './released.ts'
import { RELEASES } from './releases.ts'
import { Runs } from './runs.ts'
import { sessionTurns } from './sessions.ts'

const PLACEMENTS = ['ring', 'xor']

/** How many writes must be acknowledged after each replacement, however slow the machine is. */
const WRITES = 50

/** A program that starts nodes, by the name of its version. */
type Version = readonly [name: string, launcher: string]

const CURRENT: Version = ['current', LAUNCHER]

/** Returns whether nothing was lost. */
async function roll(
  processes: Processes,
  placement: string,
  released: Version,
  isOneWay: boolean
): Promise<boolean> {
  const network = await Network.start(processes, placement, released[1])
  const clients = new Clients(network.urls)
  const classes = new Classes(network)
  const ledger = new Ledger(network)
  const runs = new Runs(network)
  await classes.deploy(0)
  const begin = (step: string): void => {
    clients.begin(step)
    say(`${placement}: ${step}`)
  }
  for (const [version, launcher] of isOneWay ? [CURRENT] : [CURRENT, released]) {
    const pace = new Pace()
    /** Returns the load to full speed, and waits until each kind of client has made progress. */
    const progress = () => {
      const [writes, calls, started] = [clients.acknowledged, ledger.count, runs.count]
      pace.hurry()
      return until(
        () => clients.acknowledged >= writes + WRITES && ledger.count > calls && runs.count > started,
        () => `the clients to make progress; faults: ${network.faults.join('; ')}`,
        3 * LIMIT_MS
      )
    }
    begin(`none is ${version}`)
    const working = load(clients, [`a-${version}`, `b-${version}`], pace)
    const booking = ledger.work(pace).catch((error) => network.faults.push(`${error}`))
    const running = runs.work(pace).catch((error) => network.faults.push(`${error}`))
    await progress()
    for (const [at, name] of network.names.entries()) {
      const how = at % 2 === 0 ? 'stop' : 'kill'
      begin(`${name} becomes ${version} (${how})`)
      await network.mayStop()
      // The node stops with requests in flight.
      const writes = clients.acknowledged
      pace.hurry()
      await until(() => clients.acknowledged > writes)
      await network.replace(name, launcher, how)
      await progress()
      await classes.deploy(at)
      await network.expectAllUnderstood()
    }
    begin(`all are ${version}`)
    await progress()
    pace.end()
    await Promise.all([working, booking, running])
    begin('all is read at every node')
    await clients.check()
  }
  clients.end()
  await network.end()
  const { faults } = network
  const total = totalOf(clients.tallies)
  say(`\n${released[0]}, placement ${placement}`)
  for (const line of table([...clients.tallies, total])) say(line)
  say(`  ${ledger.count} calls of an ordered instance, each with a row and a message`)
  say(`  ${runs.count} runs of a workflow, each with two calls, a sleep and a race`)
  for (const [remark, times] of [...clients.remarks].sort((a, b) => b[1] - a[1])) say(`  ${times} ${remark}`)
  for (const [loss, seen] of [...clients.losses].slice(0, 20)) say(`LOST ${loss}; ${seen.join(', ')}`)
  for (const fault of faults) say(`FAULT ${fault}`)
  return total.lost === 0 && total.unanswered === 0 && faults.length === 0
}

/** Returns whether all was well. */
async function upgrade(
  processes: Processes,
  placement: string,
  released: Version,
  { 'one-way': isOneWay, folders }: { 'one-way': boolean; folders: boolean }
): Promise<boolean> {
  const [commit, launcher] = released
  let isGood = true
  if (isModern(launcher)) isGood = await roll(processes, placement, released, isOneWay)
  else {
    await skipReleases(processes, placement, launcher)
    say(`${commit}, placement ${placement}: its nodes are refused, and their folders open`)
  }
  if (isModern(launcher) && !hasCurrentFormat(launcher) && !isOneWay)
    await downgradeFields(processes, placement, launcher)
  if (!folders) return isGood
  const further = hasClasses(launcher) ? [sessionTurns(launcher), INDEX_TURNS] : []
  const faults = await exchangeFolder(processes, placement, [CURRENT, released], further)
  for (const fault of faults) say(`FAULT ${fault}`)
  return isGood && faults.length === 0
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
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    allowNegative: true,
    options: {
      placement: { type: 'string' },
      'one-way': { type: 'boolean', default: false },
      folders: { type: 'boolean', default: true }
    }
  })
  const { placement } = values
  const placements = PLACEMENTS.filter((name) => placement === undefined || name === placement)
  if (placements.length === 0)
    throw new Error(`no such placement: ${placement}; there are ${PLACEMENTS.join(' and ')}`)
  const interrupted = once(signal, 'abort').then(() => signal.throwIfAborted())
  let isGood = true
  for (const commit of positionals.length > 0 ? positionals : RELEASES) {
    const processes = await Processes.create()
    try {
      const checkout = processes.folderOf('release')
      // Compiled code is cached by its path, so that of the release would only fill the cache of this checkout.
      process.env.NODE_COMPILE_CACHE = processes.folderOf('compiled')
      await Promise.race([checkOut(commit, checkout, signal), interrupted])
      const released: Version = [commit, launcherIn(checkout)]
      if (values.folders)
        for (const name of await upgradeApplications(checkout)) say(`${commit}: ${name} has all its data`)
      for (const name of placements) {
        const done = await Promise.race([upgrade(processes, name, released, values), interrupted])
        isGood &&= done === true
      }
    } finally {
      await processes.close()
    }
  }
  return isGood
}

const ending = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => ending.abort(new Error(`ended by ${signal}`)))
const begun = steadyMs()
const isGood = await main(ending.signal).catch((error: Error) => {
  process.stderr.write(`upgrade: ${ending.signal.aborted ? ending.signal.reason.message : error.message}\n`)
  return undefined
})
if (isGood !== undefined)
  say(
    `${isGood ? 'nothing was lost' : 'FAILED'}, after ${((steadyMs() - begun) / 60_000).toFixed(0)} minutes`
  )
// Clients may still wait for nodes that are gone.
process.exit(isGood === true ? 0 : 1)
