// Finds out why a node cannot be reached. A WebSocket never says why it did not open, whereas
// `fetch` names the cause: a refused connection, an unknown host, or a certificate that is not
// trusted. connection.ts adds that cause to its errors.
import { ownConnection } from './dispatcher.ts'
import { HalleyError } from './errors.ts'

const PROBE_MS = 4_000

/** The codes of Node.js for a certificate whose issuer is not trusted. */
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)/

export class Diagnosis {
  /** By node. Undefined while the probe runs, and if it has found nothing. */
  readonly #causes = new Map<string, Error | undefined>()
  #failures = 0
  #probes = new AbortController()

  /**
   * Notes a connection that did not open. If that keeps happening, each node is probed once, in the
   * background.
   */
  failed(node: string): void {
    if (++this.#failures < 3 || this.#causes.has(node)) return
    // No probe is sent from a browser, which hides the cause from pages and shows it in its
    // console.
    if ('origin' in globalThis) return
    this.#causes.set(node, undefined)
    const { signal } = this.#probes
    fetch(`${node}/healthz`, {
      ...ownConnection(),
      method: 'HEAD',
      redirect: 'manual',
      signal: AbortSignal.any([signal, AbortSignal.timeout(PROBE_MS)])
    })
      .then(({ ok, status }) => {
        if (!ok) throw new Error(`its address answers with the HTTP status ${status}`)
      })
      .catch((error) => {
        if (!signal.aborted) this.#causes.set(node, error.cause ?? error)
      })
  }

  /** The error of a connection, with its cause if that is known by now. */
  explain(node: string, error: HalleyError): HalleyError {
    const cause: (Error & { code?: string }) | undefined = this.#causes.get(node)
    if (cause === undefined) return error
    const advice = UNTRUSTED.test(cause.code ?? '')
      ? '; to trust it, name its file in NODE_EXTRA_CA_CERTS'
      : ''
    const message = `${error.message}: ${cause.message || cause.code}${advice}`
    return new HalleyError(error.code, message, error.details, cause)
  }

  /** Forgets the failures and aborts the probes: a connection has opened, or the client closes. */
  clear(): void {
    this.#failures = 0
    this.#causes.clear()
    this.#probes.abort()
    this.#probes = new AbortController()
  }
}
