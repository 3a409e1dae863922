// Real nodes start on the data folders that two networks of 1812450b (0.9.0) left: `private` was
// killed, and `open` was stopped. Every entry of the archive's expected.json must hold there, and
// also in an empty node that has imported its export or restored its backup. Afterwards,
// 1812450b-rights.ts checks that only the creator of a stored object or class may change it.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createClient, createUser, type User } from '@halley/client'
import { acquainted, type Started } from '../../faults/force/processes.ts'
import { freePort, LAUNCHER, Program } from '../../support/program.ts'
import { checkCreatorsRights, checkMembersRights } from './1812450b-rights.ts'
import { checkEntry, type Entry, type Target } from './1812450b-steps.ts'
import { startShifted, unpack, withShiftedClock } from './archive.ts'
import { connect, readJson, startEmpty, startShop } from './nodes.ts'
import { openStored } from './stored-network.ts'

interface Expected {
  readonly openAt: number
  readonly people: Record<string, { readonly privateKey: string; readonly publicKey: string }>
  readonly entries: readonly Entry[]
}

/** The nodes under test, and the unpacked archive that they were started from. */
interface Running {
  readonly folder: string
  readonly expected: Expected
  /** What is added to the real time, so that all clocks begin at `expected.openAt`. */
  readonly shiftMs: number
  readonly nodes: readonly Started[]
  readonly isOpen?: boolean
  readonly token?: string | undefined
  readonly tracker?: string | undefined
}

/**
 * How many entries are checked at the same time. Many have to wait: for a timer, or until the nodes
 * have merged the writes that node-3 and the other two took while they were apart.
 */
const CONCURRENCY = { concurrency: 8 }

for (const name of ['private', 'open'])
  test(`the network ${name} of 1812450b`, CONCURRENCY, async (t) => {
    // `till` is the archive's class that sends webhooks, so it has to be allowed to.
    const network = await openStored<Expected>(t, '1812450b', name, ['till'])
    const { folder, nodes, options, expected } = network
    await acquainted(nodes, options.token)
    await network.servingGroups()
    const { tracker } = readJson(folder, name, 'node-1/node.json')
    const isOpen = name === 'open'
    const target = await targetOf(t, { ...network, isOpen, token: options.token, tracker })
    await checkEntries(t, target, expected.entries)
    await (isOpen ? checkCreatorsRights : checkMembersRights)(t, target)
  })

for (const [command, path] of [
  ['import', 'export.jsonl'],
  ['restore', 'backup']
] as const)
  test(`the ${path} of 1812450b`, CONCURRENCY, async (t) => {
    const folder = unpack(t, '1812450b')
    const expected: Expected = readJson(folder, 'expected.json').networks.private
    const shiftMs = expected.openAt - Date.now()
    const tracker = `127.0.0.1:${await freePort()}`
    const node = await startEmpty(t, shiftMs, [
      ...(await startShop(t, folder, ['till'])).webhooks,
      ...['--secret-file', join(folder, 'private/node-1/secret'), '--tracker', tracker],
      ...['--operator-key', expected.people.operator!.publicKey]
    ])
    const words = [command, join(folder, path), '--no-save', '--node', node.http]
    await startShifted(t, shiftMs, LAUNCHER, ...words).succeeds()
    const entries = expected.entries.filter(({ onlyInFolders }) => !onlyInFolders)
    await checkEntries(
      t,
      await targetOf(t, { folder, expected, shiftMs, nodes: [node], tracker }),
      entries
    )
  })

async function checkEntries(
  t: TestContext,
  target: Target,
  entries: readonly Entry[]
): Promise<void> {
  await Promise.all(
    entries.map((entry) =>
      t.test(`${entry.ordered ? 'ordered ' : ''}${entry.key.slice(0, 80)}`, () =>
        checkEntry(target, entry)
      )
    )
  )
}

/**
 * Builds the `Target` through which the steps of an entry reach the nodes (1812450b-steps.ts). It
 * shifts this process's clock, and writes the archive's sources and keys into a project folder. The
 * target has clients that sign as the archive's people, the `halley` command in that folder, and a
 * visiting node that finds the peers of a topic.
 */
async function targetOf(t: TestContext, running: Running): Promise<Target> {
  const { folder, expected, shiftMs, nodes, token, tracker } = running
  // The clients sign their requests, so they need the nodes' time.
  const trueNow = Date.now
  t.mock.method(Date, 'now', () => trueNow() + shiftMs)
  const sources: Record<string, string> = readJson(folder, 'expected.json').sources
  const project = join(folder, 'project')
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(project, path)), { recursive: true })
    writeFileSync(join(project, path), text)
  }
  for (const [path, text] of Object.entries(sources)) write(path, text)
  // A second version of the class, with a further method. 1812450b-rights.ts deploys it, and calls
  // `count` to see that the deploy has worked.
  write(
    'second/till.ts',
    sources['till.ts']!.replace('show()', 'count() { return this.notes.length }\n  show()')
  )
  const people: Record<string, User> = {}
  for (const [name, { privateKey }] of Object.entries(expected.people)) {
    write(`keys/${name}.pem`, privateKey)
    people[name] = await createUser(privateKey)
  }

  const reach = (node: Started) => {
    const { client, options, ask } = connect(t, [node], token)
    const clientOf = (person?: string) => {
      if (person === undefined) return client
      const signing = createClient({ ...options, user: people[person]! })
      t.after(() => signing.close())
      return signing
    }
    return { ask, clientOf }
  }
  const halley = async (words: readonly string[], through = 0) => {
    // The program that is started is env(1). It sets the variables that shift the clock, and runs
    // Node.js.
    const [env, ...variables] = withShiftedClock(shiftMs) as [string, ...string[]]
    const node = [
      '--node',
      nodes[through]!.http,
      ...(token === undefined ? [] : ['--token', token])
    ]
    const command = [...variables, process.execPath, LAUNCHER, ...words, ...node]
    const { code, err } = await new Program(env, command, {
      cwd: project,
      stdin: 'ignore'
    }).result()
    if (code !== 0)
      throw Object.assign(new Error(err), { code: /\b[A-Z]+(_[A-Z]+)+\b/.exec(err)?.[0] })
  }
  const find = async (topic: string) => {
    const visitor = join(import.meta.dirname, '1812450b-visitor.ts')
    return JSON.parse(
      await startShifted(t, shiftMs, visitor, nodes[0]!.addresses[0]!, topic).succeeds()
    )
  }
  return {
    nodes: nodes.map(reach),
    isOpen: running.isOpen ?? false,
    people,
    sources,
    tracker,
    halley,
    find
  }
}
