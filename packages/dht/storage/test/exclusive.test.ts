// Only one process can use a folder, and a killed process does not keep it.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { it } from 'node:test'
import { whyNoNamespaces } from '../../../../test/support/namespaces.ts'
import { Program } from '../../../../test/support/program.ts'
import { openLmdbStorage } from '../src/open.ts'
import { withFolder } from './words.ts'

it('a folder in use by another process is refused with its pid, and free once that is killed', () =>
  withFolder(async (folder) => {
    for (let round = 0; round < 2; round++) {
      const { child, outcome } = hold(folder)
      assert.equal(await outcome, 'open')
      await assert.rejects(openLmdbStorage({ folder }), {
        code: 'FOLDER_IN_USE',
        details: { pid: child.pid }
      })
      // A refused attempt must not have loosened the holder's claim.
      await assert.rejects(openLmdbStorage({ folder }), {
        code: 'FOLDER_IN_USE',
        details: { pid: child.pid }
      })
      child.kill('SIGKILL')
      await once(child, 'exit')
      await (await openLmdbStorage({ folder })).close()
    }
  }))

it('a folder in use by this process is refused, by whatever name, and free after close', () =>
  withFolder(async (folder) => {
    const storage = await openLmdbStorage({ folder })
    const alias = join(folder, 'alias')
    symlinkSync(folder, alias)
    for (const name of [folder, alias, join(folder, '.')]) {
      await assert.rejects(openLmdbStorage({ folder: name }), {
        code: 'FOLDER_IN_USE',
        details: { pid: process.pid }
      })
    }
    assert.equal(await hold(folder).outcome, 'FOLDER_IN_USE')
    await storage.close()
    await (await openLmdbStorage({ folder: alias })).close()
  }))

it('a folder stays in use while its process collects garbage', () =>
  withFolder(async (folder) => {
    const { child, outcome } = hold(folder, ['--expose-gc'])
    try {
      assert.equal(await outcome, 'open')
      for (let round = 0; round < 3; round++) {
        child.stdin?.write('collect\n')
        await once(child.stdout as Readable, 'data')
        const second = hold(folder)
        try {
          assert.equal(
            await second.outcome,
            'FOLDER_IN_USE',
            `after ${round + 1} rounds of collections`
          )
        } finally {
          await killed(second.child)
        }
      }
    } finally {
      await killed(child)
    }
    await (await openLmdbStorage({ folder })).close()
  }))

it('of many that start together at most one gets the folder', () =>
  withFolder(async (folder) => {
    await (await openLmdbStorage({ folder })).close()
    const held = Array.from({ length: 5 }, () => hold(folder))
    const outcomes = await Promise.all(held.map(({ outcome }) => outcome))
    const exits = held.map(({ child }) => child.exitCode ?? once(child, 'exit'))
    for (const { child } of held) child.stdin?.end()
    await Promise.all(exits)
    assert.ok(outcomes.filter((outcome) => outcome === 'open').length <= 1, outcomes.join(' '))
    for (const outcome of outcomes) assert.match(outcome, /^(open|FOLDER_IN_USE)$/)
    await (await openLmdbStorage({ folder })).close()
  }))

// A container has process ids of its own and a name of its own; the data folder is shared.
const CONTAINER = [
  '--user',
  '--map-root-user',
  '--pid',
  '--fork',
  '--kill-child',
  '--mount-proc',
  '--uts'
]
const skip = whyNoNamespaces(...CONTAINER) ?? false

it(
  'in containers, where each node is process 1: refused at once, and free after a crash',
  { skip },
  () =>
    withFolder(async (folder) => {
      const first = hold(folder, [], 'first')
      try {
        assert.equal(await first.outcome, 'open')
        // LMDB's binding would try for ten seconds to get the lock, and then know nothing of it.
        assert.match(
          await hold(folder, [], 'second').why,
          /IN_USE: .* process 1 on first, another container/
        )
        await assert.rejects(openLmdbStorage({ folder }), {
          code: 'FOLDER_IN_USE',
          details: { pid: 1 }
        })
      } finally {
        await killed(first.child)
      }
      const again = hold(folder, [], 'again')
      assert.equal(await again.outcome, 'open')
      await killed(again.child)
    })
)

async function killed(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill('SIGKILL')
  // Not `exit`: what runs in a container ends a moment after what began it.
  await once(child, 'close')
}

it(
  'a new folder on a full disk is refused, without a crash',
  { skip: whyNoNamespaces('-rm') },
  () =>
    withFolder(async (folder) => {
      // A process has crashed here, and left the empty file.
      const fill =
        'mount -t tmpfs -o size=4k tmpfs "$0" && echo > "$0/full" && : > "$0/in-use.mdb" && exec "$@"'
      const child = [process.execPath, join(import.meta.dirname, 'hold-child.ts'), folder]
      const holder = new Program('unshare', ['-rm', 'sh', '-c', fill, folder, ...child])
      assert.match(await holder.says(''), /^DISK_FULL/)
      await holder.stop('SIGKILL')
    })
)

interface Holding {
  readonly child: ChildProcess
  /** `open`, or the code of the error. */
  readonly outcome: Promise<string>
  readonly why: Promise<string>
}

/**
 * Starts a process that opens the folder and keeps it open. With `container`, it runs in a
 * container of that name.
 */
function hold(folder: string, flags: readonly string[] = [], container?: string): Holding {
  const command = [process.execPath, ...flags, join(import.meta.dirname, 'hold-child.ts'), folder]
  const within = ['unshare', ...CONTAINER, 'sh', '-c', `hostname ${container}; exec "$0" "$@"`]
  const [program = '', ...args] = container === undefined ? command : [...within, ...command]
  const holder = new Program(program, args, { stderr: 'inherit' })
  const why = holder.says('')
  return { child: holder.child, why, outcome: why.then((line) => line.split(':')[0]!) }
}
