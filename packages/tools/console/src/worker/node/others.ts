// Browser shims for the few other Node.js functions that the sandbox imports. bin/build.ts
// substitutes them.
import { setImmediate as soon } from './globals.ts'

/**
 * `node:util`. A browser cannot tell whether an object is a proxy. That is harmless, because only
 * the console's own values are checked.
 */
export const types = { isProxy: () => false }

/** `node:timers/promises` */
export function setImmediate(): Promise<void> {
  return new Promise((resolve) => soon(resolve))
}

/** `node:timers/promises` */
export function setTimeout(ms: number): Promise<void> {
  return new Promise((resolve) => globalThis.setTimeout(resolve, ms))
}

/** `node:os`. The worker of the page is a single thread. */
export function availableParallelism(): number {
  return 1
}

/** The path of the sandbox's WebAssembly binary, which bin/build.ts injects. */
declare const INTERPRETER: string

/**
 * The engine of the sandbox (sandbox/src/wasm/engine.ts). The node serves the same binary beside
 * this script.
 */
export async function readInterpreter(): Promise<Uint8Array> {
  const url = new URL(INTERPRETER, import.meta.url)
  const answer = await fetch(url)
  if (!answer.ok) throw new Error(`the node answered ${answer.status} for ${url}`)
  return new Uint8Array(await answer.arrayBuffer())
}

/** `node:buffer`. */
export function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}

export function isAscii(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte < 0x80)
}

/** `node:worker_threads`. There are no threads that could send something. */
export function receiveMessageOnPort(): undefined {
  return undefined
}

/**
 * Replaces the sandbox's worker pool (sandbox/src/pool/pool.ts). Handlers run in the web worker
 * itself, and code that needs a larger stack is refused.
 */
export class Pool {
  /** @param answer receives the reply, as with the real pool */
  run(_request: object, _fairness: string, answer: (reply: object) => void): void {
    const message = 'the code is nested too deeply for a browser; `halley try` has more stack'
    answer({
      ok: false,
      error: { code: 'STACK_EXCEEDED', message },
      usage: { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
    })
  }

  async close(): Promise<void> {}
}

/** Replaces sandbox/src/pool/long-pool.ts, which only a sandbox with worker threads uses. */
export const LongPool = Pool

/**
 * Replaces the host's side of `crypto.subtle` (sandbox/src/web/subtle.ts). A browser's own is
 * asynchronous, and handlers cannot wait for it.
 */
export function subtle(): never {
  throw new DOMException(
    'a browser cannot run crypto.subtle for a handler; use `halley try`',
    'NotSupportedError'
  )
}
