// RPC to a web worker of the page: sends requests, and matches responses by id.

interface WorkerReply {
  readonly id: number
  readonly error?: { readonly code: string; readonly message: string }
  /** Further answers follow. */
  readonly more?: true
}

/** @typeParam Q a request, without its id */
export class WorkerClient<Q extends object, A extends WorkerReply> {
  readonly #script: string
  readonly #waiting = new Map<number, { done(answer: A): void; part(answer: A): void }>()
  #worker: Worker | undefined
  #last = 0

  /** @param script path of the worker's module */
  constructor(script: string) {
    this.#script = script
  }

  /** The worker takes a moment to start, and then keeps running. */
  start(): Worker {
    if (this.#worker !== undefined) return this.#worker
    const worker = new Worker(this.#script, { type: 'module' })
    worker.onmessage = ({ data }: MessageEvent<A>) => {
      const waiting = this.#waiting.get(data.id)
      if (data.more) return waiting?.part(data)
      this.#waiting.delete(data.id)
      waiting?.done(data)
    }
    worker.onerror = ({ message }) => {
      const error = {
        code: 'SANDBOX_FAULT',
        message: message || 'the sandbox of the page could not be started'
      }
      this.end()
      for (const [id, { done }] of this.#waiting) done({ id, error } as A)
      this.#waiting.clear()
    }
    this.#worker = worker
    return worker
  }

  /** @param part called with each partial response */
  ask(question: Q, part: (answer: A) => void = () => {}): Promise<A> {
    const id = ++this.#last
    return new Promise((done) => {
      this.#waiting.set(id, { done, part })
      this.start().postMessage({ ...question, id })
    })
  }

  end(): void {
    this.#worker?.terminate()
    this.#worker = undefined
  }
}
