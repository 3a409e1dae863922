// Three machines of the archive and of the topics store data with a release. Today's `halley serve`
// then has to serve it from the same folders.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Started } from '../../faults/force/processes.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { freePorts, LAUNCHER, Programs } from '../../support/program.ts'
import { checkOut, launcherIn, PREVIOUS_RELEASE } from '../upgrade/checkout.ts'

/** The only release that stored no rows, and that had a script in place of `halley serve`. */
const WITHOUT_ROWS = 'e101958'

/** The first release of each of the two formats, and the latest. */
const RELEASES = [WITHOUT_ROWS, '687cd01b', PREVIOUS_RELEASE]

/** Starts a machine at an address. Returns the flags with which other machines join it. */
type Start = (
  programs: Programs,
  host: string,
  flags: readonly string[]
) => Promise<readonly string[]>

type Ask = (
  machine: number,
  method: string,
  path: string,
  body?: string,
  headers?: object
) => Promise<string>

/** The first start of a version also bundles it. */
const START_MS = 300_000

const hashOf = (content: string) => createHash('sha256').update(content).digest('hex')
const PACKS = [10, 2_500_000, 70_000].map((bytes) => randomBytes(bytes / 2).toString('hex'))
const MESSAGES = Array.from({ length: 30 }, (_, at) => `${at}`.padEnd(1_000, '.'))

const APPLICATIONS: Record<string, Record<'store' | 'check', (ask: Ask) => Promise<void>>> = {
  archive: {
    async store(ask) {
      await ask(0, 'POST', '/laptop/?create=true')
      await ask(0, 'POST', '/laptop/config', 'config')
      for (const pack of PACKS) await ask(1, 'POST', `/laptop/data/${hashOf(pack)}`, pack)
      await ask(2, 'PUT', '/photo.jpg', 'a photo')
    },
    async check(ask) {
      assert.equal(await ask(2, 'GET', '/laptop/config'), 'config')
      assert.deepEqual(JSON.parse(await ask(1, 'GET', '/laptop/data/')), PACKS.map(hashOf).sort())
      for (const pack of PACKS)
        assert.ok((await ask(0, 'GET', `/laptop/data/${hashOf(pack)}`)) === pack)
      assert.equal(await ask(1, 'GET', `/${hashOf('a photo')}`), 'a photo')
      await ask(1, 'DELETE', `/${hashOf('a photo')}`)
      await ask(1, 'DELETE', '/laptop/')
    }
  },
  topics: {
    async store(ask) {
      for (const message of MESSAGES) await ask(0, 'POST', '/news', message)
      await ask(1, 'POST', '/news', 'later', { in: '1h' })
    },
    async check(ask) {
      await ask(2, 'POST', '/news', 'new')
      const lines = (await ask(1, 'GET', '/news/json?poll=1&sched=1')).trim().split('\n')
      assert.deepEqual(
        lines.map((line) => JSON.parse(line).message),
        [...MESSAGES, 'new', 'later']
      )
    }
  }
}

for (const commit of RELEASES)
  test(`the applications of ${commit}`, async (t) => {
    const checkout = temporaryFolder(t)
    await checkOut(commit, checkout)
    for (const [name, { store, check }] of Object.entries(APPLICATIONS))
      await t.test(`${name} has all its data`, async (t) => {
        const folder = temporaryFolder(t)
        const released =
          commit === WITHOUT_ROWS ? byScript(checkout, name) : byCommand(launcherIn(checkout), name)
        await withMachines(released, folder, store)
        await withMachines(byCommand(LAUNCHER, name), folder, check)
      })
  })

function byCommand(launcher: string, application: string): Start {
  return async (programs, host, flags) => {
    const node = ['--http', '127.0.0.1:0', '--workers', '1', '--json']
    const words = [launcher, 'serve', application, '--address', host, ...flags, ...node]
    const program = programs.start(process.execPath, words, { limitMs: START_MS })
    const { addresses } = JSON.parse(await program.says('"started"')) as Pick<Started, 'addresses'>
    return addresses.flatMap((address) => ['--bootstrap', address])
  }
}

function byScript(checkout: string, application: string): Start {
  return async (programs, host, flags) => {
    const words = [join(checkout, 'examples', application, 'serve.ts'), '--listen', host, ...flags]
    const line = await programs
      .start(process.execPath, words, { limitMs: START_MS })
      .says('--bootstrap')
    return line.slice(line.indexOf('--bootstrap')).split(' ')
  }
}

async function withMachines(
  start: Start,
  folder: string,
  act: (ask: Ask) => Promise<void>
): Promise<void> {
  const programs = new Programs()
  const port = await freePorts(3)
  const hosts = [0, 1, 2].map((at) => `127.0.0.1:${port + at}`)
  const startAt = (at: number, joining: readonly string[]) =>
    start(programs, hosts[at]!, ['--data', join(folder, String(at)), ...joining])
  try {
    const joining = await startAt(0, [])
    for (const at of [1, 2]) await startAt(at, joining)
    await act(async (machine, method, path, body, more) => {
      const headers = { authorization: `Basic ${btoa('ann:secret')}`, ...more }
      const answer = await fetch(`http://${hosts[machine]}${path}`, {
        method,
        headers,
        body: body ?? null
      })
      const text = await answer.text()
      assert.ok(answer.ok, `${method} ${path}: ${answer.status} ${text}`)
      return text
    })
  } finally {
    await programs.stop('SIGTERM')
  }
}
