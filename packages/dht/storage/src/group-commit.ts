// Group commit: writes that arrive while a commit is in progress wait, and share the next commit. A
// durable commit costs one or two disk syncs, however much it carries.
//
// A commit begins a few iterations of the event loop after its first write. In an idle process they
// take about 10 µs. In a busy one, where the CPU time of commits matters, they take up to
// GATHER_MS, and bring further writes.
//
// Full disk. If there is no room for a group, its writes are tried one by one. Small writes and
// removals may still succeed.
//
// Any other failure stops all writes until `recover` has succeeded. The kernel reports a failed
// sync only once. A second attempt could succeed although the data is not on the disk, and would
// acknowledge writes that are lost.
import { steadyMs } from '@halley/clock'
import type { Engine, RunExclusive } from './engine.ts'
import { messageOf, StorageError } from './errors.ts'
import { GROUP_MAX_BYTES, QUEUE_MAX_BYTES } from './limits.ts'
import type { Change } from './port.ts'

/** A write that waits for its commit. */
interface Waiting {
  readonly changes: readonly Change[]
  readonly bytes: number
  readonly resolve: () => void
  readonly reject: (error: StorageError) => void
}

/**
 * A commit gathers writes for this many iterations of the event loop, but starts no new one after
 * GATHER_MS.
 */
const GATHER_ITERATIONS = 4
const GATHER_MS = 2

function gather(): Promise<void> {
  return new Promise((resolve) => {
    const until = steadyMs() + GATHER_MS
    let iterations = 0
    const next = (): void => {
      if (iterations++ < GATHER_ITERATIONS && steadyMs() < until) setImmediate(next)
      else resolve()
    }
    next()
  })
}

export function createGroupCommit(engine: Engine) {
  const waiting: Waiting[] = []
  let waitingBytes = 0
  let running: Promise<void> | undefined
  /** The tasks of `exclusively`. They run before any waiting write. */
  const tasks: (() => Promise<void>)[] = []
  /** The failure that stops all writes until `recover` succeeds. */
  let broken: StorageError | undefined

  async function run(): Promise<void> {
    // Yields first, so that the caller can store the promise before it settles.
    await null
    while (tasks.length + waiting.length > 0) {
      if (tasks.length === 0) await gather()
      const task = tasks.shift()
      await (task === undefined ? commitGroup(takeGroup()) : task())
    }
    running = undefined
  }

  /** Takes the writes for one commit: at least one, and as many more as fit GROUP_MAX_BYTES. */
  function takeGroup(): Waiting[] {
    let bytes = 0
    let count = 0
    do bytes += waiting[count++]!.bytes
    while (count < waiting.length && bytes + waiting[count]!.bytes <= GROUP_MAX_BYTES)
    waitingBytes -= bytes
    return waiting.splice(0, count)
  }

  async function commitGroup(group: readonly Waiting[]): Promise<void> {
    try {
      if (broken !== undefined) throw broken
      await engine.commit(
        group.length === 1 ? group[0]!.changes : group.flatMap(({ changes }) => changes)
      )
      for (const member of group) member.resolve()
    } catch (error) {
      const failure = failureOf(error)
      const isDiskFull = failure.code === 'DISK_FULL'
      if (isDiskFull && group.length > 1) {
        for (const member of group) await commitGroup([member])
        return
      }
      if (!isDiskFull) broken = failure
      for (const member of group) member.reject(failure)
    }
  }

  async function recover(): Promise<void> {
    if (broken === undefined) return
    try {
      await engine.recover()
    } catch (error) {
      throw failureOf(error)
    }
    broken = undefined
  }

  const exclusively: RunExclusive = (task) =>
    new Promise((resolve, reject) => {
      tasks.push(() => task().then(resolve, reject))
      running ??= run()
    })

  return {
    /**
     * Commits a batch of `bytes` bytes, which was checked and has its checksums. Resolves when it
     * is durable, and rejects if it is not written.
     */
    write(changes: readonly Change[], bytes: number): Promise<void> {
      if (broken !== undefined) return Promise.reject(broken)
      if (waitingBytes + bytes > QUEUE_MAX_BYTES) return Promise.reject(queueFull(waitingBytes))
      return new Promise((resolve, reject) => {
        waiting.push({ changes, bytes, resolve, reject })
        waitingBytes += bytes
        running ??= run()
      })
    },
    /** Resolves when writing is possible again after a failure. Rejects if the disk still fails. */
    recover: () => exclusively(recover),
    /** Runs a task while no commit is in progress. Writes wait for its end. */
    exclusively,
    /** Resolves when no write or task waits or is in progress. */
    async idle(): Promise<void> {
      while (running !== undefined) await running
    }
  }
}

function failureOf(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  return new StorageError('WRITE_FAILED', `the commit failed: ${messageOf(error)}`, {}, error)
}

function queueFull(waiting: number): StorageError {
  const message = `${waiting} bytes are waiting for the disk; at most ${QUEUE_MAX_BYTES} are allowed`
  return new StorageError('QUEUE_FULL', message, { waiting, max: QUEUE_MAX_BYTES })
}
