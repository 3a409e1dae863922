// Runs the simulations of a lab experiment on several worker threads (thread.ts). The largest start
// first, so that all threads finish at about the same time.
import { Worker } from 'node:worker_threads'
import { DataError } from '../errors.ts'
import { isProtocolFile } from '../experiment/settings.ts'
import { compiledProtocol } from '../protocols/compile.ts'
import { type Progress, sizeOf } from './progress.ts'
import { type Finished, failureOf, type Task } from './runs.ts'
import type { Message } from './thread.ts'

/** @throws the error of a failed run, or the signal's reason; the other runs are then stopped */
export async function runOnThreads(
  tasks: readonly Task[],
  count: number,
  progress: Progress,
  signal: AbortSignal
): Promise<void> {
  // All threads take their tasks from this one iterator.
  const rest = tasks
    .toSorted((one, other) => sizeOf(other.settings) - sizeOf(one.settings))
    .values()
  const files = new Set(
    tasks.map(({ settings }) => settings.overlay.protocol).filter(isProtocolFile)
  )
  const workerData = new Map([...files].map((path) => [path, compiledProtocol(path)]))
  const failed = new AbortController()
  const stopped = AbortSignal.any([signal, failed.signal])
  const work = async () => {
    const worker = new Worker(new URL('./thread.ts', import.meta.url), { workerData })
    try {
      for (const task of rest) {
        stopped.throwIfAborted()
        progress.finish(task, await runOn(worker, task, progress, stopped))
      }
    } catch (error) {
      failed.abort(error)
    } finally {
      await worker.terminate()
    }
  }
  await Promise.all(Array.from({ length: Math.min(count, tasks.length) }, work))
  stopped.throwIfAborted()
}

function runOn(
  worker: Worker,
  task: Task,
  progress: Progress,
  stopped: AbortSignal
): Promise<Finished> {
  const { promise, resolve, reject } = Promise.withResolvers<Finished>()
  const fail = (error: unknown) => reject(stopped.aborted ? stopped.reason : failureOf(task, error))
  const onMessage = (message: Message) => {
    if ('share' in message) progress.note(task, message.share)
    else if ('finished' in message) resolve(message.finished)
    else fail('refusal' in message ? new DataError(message.refusal) : message.error)
  }
  // Terminating a thread in the middle of compression would crash the process, so the thread is
  // asked to stop instead.
  const stop = () => worker.postMessage(null)
  stopped.addEventListener('abort', stop)
  worker.on('message', onMessage).on('error', fail)
  worker.postMessage(task)
  return promise.finally(() => {
    stopped.removeEventListener('abort', stop)
    worker.off('message', onMessage).off('error', fail)
  })
}
