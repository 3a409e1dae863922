// Calls the functions of a child process by name over IPC, one at a time.
import { type ForkOptions, fork } from 'node:child_process'
import { once } from 'node:events'

type Functions = Record<string, (...args: never[]) => unknown>

/** The `cause` of the error with which a call rejects. */
export type Failure = 'crashed' | 'hung'

export type Child<Served extends Functions> = ReturnType<typeof startChild<Served>>

/**
 * Forks a module, and returns a function that calls it.
 * @param module one that calls `serveParent`
 */
export function startChild<Served extends Functions>(
  module: URL,
  args: string[],
  options: ForkOptions
) {
  // Advanced serialization carries typed arrays: the latencies of a load.
  const child = fork(module, args, { ...options, serialization: 'advanced' })
  const ended = new AbortController()
  child.once('exit', (code) => {
    if (child.killed) ended.abort(new Error('a node did not answer in time', { cause: 'hung' }))
    else ended.abort(new Error(`a node ended with exit code ${code}`, { cause: 'crashed' }))
  })
  /** @param limitMs the process is killed unless it answers within this time */
  async function call<Name extends keyof Served>(
    name: Name,
    args: Parameters<Served[Name]>,
    limitMs?: number
  ): Promise<Awaited<ReturnType<Served[Name]>>> {
    const late = limitMs && setTimeout(() => child.kill('SIGKILL'), limitMs)
    // Sending fails only if the process is ending, which `ended` reports.
    child.send([name, args], () => {})
    const [answer] = await once(child, 'message', ended)
      .catch((error) => Promise.reject(ended.signal.reason ?? error))
      .finally(() => clearTimeout(late))
    if ('failure' in answer) throw new Error(answer.failure, { cause: 'crashed' })
    return answer.result
  }
  return { process: child, call }
}

/** Answers the calls of the parent, and ends the process when the parent is gone. */
export function serveParent(functions: Functions): void {
  process.on('message', async ([name, args]: [string, never[]]) => {
    try {
      process.send?.({ result: await functions[name]!(...args) })
    } catch (error) {
      process.send?.({ failure: (error as Error).stack ?? String(error) })
    }
  })
  process.on('disconnect', () => process.exit(0))
}
