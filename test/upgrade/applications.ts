// Three machines of the archive and of the topics store data with an earlier version. The current one then has to serve it from the same
// folders, with the same command lines.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Started } from '../force/processes.ts'
import { freePorts, LAUNCHER, Programs } from '../support/program.ts'
import { startServed } from '../support/served.ts'
import { launcherIn, packageIn } from './checkout.ts'
import { checkoutOf } from './released.ts'

type Ask = (machine: number, method: string, path: string, body?: string, headers?: object) => Promise<string>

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
      for (const pack of PACKS) assert.ok((await ask(0, 'GET', `/laptop/data/${hashOf(pack)}`)) === pack)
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

/** @param checkout of the earlier version @returns the applications that it has */
export async function upgradeApplications(checkout: string): Promise<string[]> {
  const present = Object.entries(APPLICATIONS).filter(([name]) =>
    existsSync(join(checkout, 'examples', name))
  )
  const hasCommand = existsSync(join(packageIn(checkout, '@halley/cli'), 'src/commands/serve.ts'))
  for (const [name, { store, check }] of present) {
    const folder = mkdtempSync(join(tmpdir(), 'halley-applications-'))
    try {
      await withMachines(checkout, name, hasCommand, folder, store)
      await withMachines(checkoutOf(LAUNCHER), name, hasCommand, folder, check)
    } finally {
      rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
    }
  }
  return present.map(([name]) => name)
}

/** @param hasCommand whether they run `halley serve`, which is bundled, and so starts at a fraction of the cost of the example's script */
async function withMachines(
  checkout: string,
  application: string,
  hasCommand: boolean,
  folder: string,
  act: (ask: Ask) => Promise<void>
): Promise<void> {
  const programs = new Programs()
  const port = await freePorts(3)
  const hosts = [0, 1, 2].map((at) => `127.0.0.1:${port + at}`)
  /** Returns the flags with which other machines join this one. */
  const start = async (at: number, joining: readonly string[] = []): Promise<readonly string[]> => {
    const flags = ['--data', join(folder, String(at)), ...joining]
    const script = join(checkout, 'examples', application, 'serve.ts')
    if (!hasCommand) return (await startServed(programs, script, hosts[at]!, ...flags)).bootstrap
    const serve = ['serve', application, '--address', hosts[at]!, ...flags]
    const node = ['--http', '127.0.0.1:0', '--workers', '1', '--json']
    const program = programs.start(process.execPath, [launcherIn(checkout), ...serve, ...node], {
      limitMs: START_MS
    })
    const { addresses } = JSON.parse(await program.says('"started"')) as Pick<Started, 'addresses'>
    return addresses.flatMap((address) => ['--bootstrap', address])
  }
  try {
    const joining = await start(0)
    for (const at of [1, 2]) await start(at, joining)
    await act(async (machine, method, path, body, more) => {
      const headers = { authorization: `Basic ${btoa('ann:secret')}`, ...more }
      const answer = await fetch(`http://${hosts[machine]}${path}`, { method, headers, body: body ?? null })
      const text = await answer.text()
      assert.ok(answer.ok, `${method} ${path}: ${answer.status} ${text}`)
      return text
    })
  } finally {
    await programs.stop('SIGTERM')
  }
}
