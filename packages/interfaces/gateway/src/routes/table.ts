// Finds the route for a method and a path. The WebSocket adapter routes by this table. Fastify has
// its own router, and only asks this table why a request matched nothing.
import type { Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'

export interface Match {
  readonly route: Route
  /** The parameters in the path, still percent-encoded. */
  readonly encoded: readonly string[]
}

interface Entry {
  readonly method: string
  /** The route's path, split at its slashes. */
  readonly parts: readonly string[]
  /** The indices of the parts that are parameters. */
  readonly paramsAt: readonly number[]
  readonly route: Route
}

export class RouteTable {
  readonly all: readonly Route[]
  readonly #entries: readonly Entry[]
  readonly #byMethod: ReadonlyMap<string, readonly Entry[]>

  constructor(routes: readonly Route[]) {
    this.all = routes
    this.#entries = routes.flatMap((route) => {
      const parts = route.path.split('/')
      const methods =
        route.method === 'GET' && !route.about.isEndless ? ['GET', 'HEAD'] : [route.method]
      const paramsAt = parts.flatMap((part, at) => (part.startsWith(':') ? [at] : []))
      return methods.map((method) => ({ method, parts, paramsAt, route }))
    })
    this.#byMethod = Map.groupBy(this.#entries, ({ method }) => method)
  }

  /** @param path without a query */
  find(method: string, path: string): Match | undefined {
    const parts = path.split('/')
    const entry = this.#byMethod.get(method)?.find((entry) => matches(entry, parts))
    return entry && { route: entry.route, encoded: entry.paramsAt.map((at) => parts[at] as string) }
  }

  /**
   * Explains why there is no route: the path is unknown, or it takes other methods, which
   * `details.allowed` lists.
   */
  missing(method: string, path: string): GatewayError {
    const parts = path.split('/')
    const allowed = this.#entries
      .filter((entry) => matches(entry, parts))
      .map((entry) => entry.method)
      .join(', ')
    if (allowed !== '') {
      const message = `this path does not take ${method}, only ${allowed}`
      return new GatewayError('METHOD_NOT_ALLOWED', message, { allowed })
    }
    const advice = path.startsWith('/v1/classes/')
      ? 'a method is at /v1/classes/{class}/{id}/{method}, with the id percent-encoded'
      : 'an object is at /v1/objects/{key} or /v1/ordered/{key}, with the key percent-encoded'
    return new GatewayError('ROUTE_UNKNOWN', `there is no such path; ${advice}`)
  }
}

function matches({ parts }: Entry, path: readonly string[]): boolean {
  return (
    parts.length === path.length &&
    parts.every((part, at) => (part.startsWith(':') ? path[at] !== '' : part === path[at]))
  )
}

/** @throws GatewayError URL_INVALID */
export function decodeParams({ encoded }: Match): string[] {
  try {
    return encoded.map((part) => (part.includes('%') ? decodeURIComponent(part) : part))
  } catch {
    throw new GatewayError('URL_INVALID', 'the path has a malformed percent-encoding')
  }
}
