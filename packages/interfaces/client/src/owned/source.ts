// Where the entries of owned keys come from: a gateway, or a node in the same program (`node.owned`
// of the library). owned-keys.ts reads and writes through this interface, and verifies the answers.
import type { SignedEntry } from '@halley/model/entries'
import { Caller } from '../caller.ts'
import type { HttpRequest, Transport } from '../connection.ts'
import { checked, type HalleyError } from '../errors.ts'

interface Abortable {
  /** Aborts the request. */
  readonly signal?: AbortSignal | undefined
}

/** All that it returns is untrusted. */
export interface EntrySource {
  /** Reads the entries of a key. */
  read(
    key: string,
    options: Abortable & {
      /** Reads all homes that are up, and not only R of them. Default: false. */
      readonly everyHome?: boolean | undefined
    }
  ): Promise<unknown>
  /** Adds entries to a key, and returns all that it has now. */
  write(key: string, entries: readonly SignedEntry[], options: Abortable): Promise<unknown>
  /** Yields the entries of a key whenever they change. */
  watch(
    key: string,
    options: Abortable
  ): AsyncIterable<{
    /** The entries. */
    readonly value?: unknown
    /** Why they cannot be read at the moment. */
    readonly error?: Error
  }>
}

/** The source that sends its requests to a gateway, at `/v1/owned/KEY`. */
export function gatewaySource(
  connection: Transport,
  timeoutMs: number,
  closed: AbortSignal
): EntrySource {
  // Entries carry their own signatures, so the requests have no user.
  const caller = new Caller({ connection, user: undefined, cluster: undefined, closed, timeoutMs })
  const pathOf = (key: string): string => `/v1/owned/${encodeURIComponent(key)}`
  const ask = async (http: HttpRequest, { signal }: Abortable): Promise<unknown> => {
    const reply = await connection.ask(http, {
      isRepeatable: true,
      isOwnId: true,
      timeoutMs,
      signal
    })
    return checked(reply).body.entries
  }
  return {
    read: (key, options) =>
      ask(
        { method: 'GET', path: pathOf(key) + (options.everyHome ? '?everyHome=true' : '') },
        options
      ),
    write: (key, entries, options) =>
      ask({ method: 'PUT', path: pathOf(key), body: { entries } }, options),
    watch: (key, { signal }) =>
      caller.watch<{ readonly value?: unknown; readonly error?: HalleyError }>({
        request: () => ({ path: `${pathOf(key)}/watch`, signed: { op: 'get', key } }),
        initial: {},
        // The list is copied, because the watch's next patch changes it in place.
        decode: ({ value }) => ({ value: structuredClone(value) }),
        signal
      })
  }
}
