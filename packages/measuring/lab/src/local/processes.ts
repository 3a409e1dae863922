// Starts the child processes that host the real nodes (process.ts), and calls their functions over
// IPC.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { Answer, Call, Functions } from './process.ts'

type Name = keyof Functions
type Args<N extends Name> = Parameters<Functions[N]>
type Result<N extends Name> = Awaited<ReturnType<Functions[N]>>

export class Processes {
  readonly count: number
  readonly #children: readonly ChildProcess[]
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #calls = 0
  #isClosing = false

  constructor(count: number) {
    this.count = count
    // Advanced serialization carries bytes and maps.
    const options = {
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc']
    } as const
    this.#children = Array.from({ length: count }, () =>
      fork(new URL('./process.ts', import.meta.url), { ...options, stdio: [...options.stdio] })
    )
    for (const child of this.#children) {
      child.on('message', (answer: Answer) => {
        const waiting = this.#waiting.get(answer.id)
        this.#waiting.delete(answer.id)
        if ('error' in answer) waiting?.reject(new Error(`a real node failed: ${answer.error}`))
        else waiting?.resolve(answer.result)
      })
      child.on('exit', (code, signal) => {
        if (this.#isClosing) return
        const error = new Error(
          `a process with real nodes ended with ${signal ?? `exit code ${code}`}`
        )
        for (const { reject } of this.#waiting.values()) reject(error)
        this.#waiting.clear()
      })
    }
  }

  /** Calls a function in the process that hosts a node. The first argument is the node's number. */
  of<N extends Name>(name: N, ...args: Args<N>): Promise<Result<N>> {
    const child = this.#children[(args[0] as number) % this.#children.length] as ChildProcess
    return this.#call(child, name, args)
  }

  /** Calls a function in all processes. */
  all<N extends Name>(name: N, ...args: Args<N>): Promise<Result<N>[]> {
    return Promise.all(this.#children.map((child) => this.#call(child, name, args)))
  }

  async close(): Promise<void> {
    this.#isClosing = true
    const running = this.#children.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null
    )
    const ended = running.map((child) => once(child, 'exit'))
    for (const child of running) child.kill('SIGKILL')
    await Promise.all(ended)
  }

  #call<N extends Name>(child: ChildProcess, name: N, args: Args<N>): Promise<Result<N>> {
    const answer = Promise.withResolvers<unknown>()
    const id = this.#calls++
    this.#waiting.set(id, answer)
    child.send({ id, name, args } satisfies Call, (error) => error && answer.reject(error))
    return answer.promise as Promise<Result<N>>
  }
}
