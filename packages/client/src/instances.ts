// Implements `client.object(…)`: calls and watches the methods of a class's instance. To nodes, a call is a get of the key `CLASS/ID` with
// the payload `[method, ...arguments]`, and that is what a user signs.
import { type Remote, remote, type Watched } from '@halley/aso/remote'
import { Caller, type CallerInit } from './caller.ts'
import { CLASSES_PATH } from './connection.ts'
import { HalleyError } from './errors.ts'
import { checkGuards, checkKey } from './limits.ts'
import type { ObjectOptions } from './types.ts'
import { hexOf } from './user.ts'
import { fromJson, toJson } from './values.ts'

export class Instances {
  readonly #caller: Caller
  readonly #timeoutMs: number
  /** Classes whose last answer had no revision. Only ordered instances recognize an attempt at any node, so these are not hedged. */
  readonly #alwaysWritable = new Set<string>()

  constructor(init: CallerInit) {
    this.#caller = new Caller(init)
    this.#timeoutMs = init.timeoutMs
  }

  object<T>(name: string, id: string, options: ObjectOptions): Remote<T> {
    checkGuards(options, 'call')
    return remote({
      call: async (method, args) => this.#call(name, requestOf(name, id, method, args), options),
      watch: (method, args) =>
        this.#caller.watch<{ readonly value?: unknown; readonly error?: HalleyError }>({
          request: () => {
            const { path, body, signed } = requestOf(name, id, method, args)
            return { path: `${path}?args=${encodeURIComponent(JSON.stringify(body))}`, signed }
          },
          initial: {},
          decode: ({ value }) => ({ value: fromJson(value) }),
          signal: options.signal
        }) as AsyncGenerator<Watched<unknown>, void, void>
    })
  }

  async #call(
    name: string,
    { path, body, signed }: ReturnType<typeof requestOf>,
    { wait, signal }: ObjectOptions
  ): Promise<unknown> {
    const query =
      wait === undefined ? '' : `?wait=${encodeURIComponent(typeof wait === 'number' ? `${wait}ms` : wait)}`
    const reply = await this.#caller.ask({ method: 'POST', path: path + query, body }, signed, {
      isRepeatable: false,
      isUnhedged: this.#alwaysWritable.has(name),
      // Anonymous visitors share a token, so nodes require ids that the others cannot guess.
      idempotencyKey: hexOf(crypto.getRandomValues(new Uint8Array(16))),
      // With `wait`, the node enforces the timeout.
      timeoutMs: wait === undefined ? this.#timeoutMs : Infinity,
      signal
    })
    if (reply.body.revision === undefined) this.#alwaysWritable.add(name)
    else this.#alwaysWritable.delete(name)
    return fromJson(reply.body.value)
  }
}

function requestOf(name: string, id: string, method: string, args: readonly unknown[]) {
  if (typeof name !== 'string' || name === '' || method === '')
    throw new HalleyError('REQUEST_INVALID', 'a call needs the names of a class and a method')
  checkKey(id)
  const key = `${name}/${id}`
  checkKey(key)
  const body = toJson(args, 'the arguments', 'payload') as unknown[]
  const path = CLASSES_PATH + [name, id, method].map(encodeURIComponent).join('/')
  return { path, body, signed: { op: 'get', key, payload: [method, ...body] } as const }
}
