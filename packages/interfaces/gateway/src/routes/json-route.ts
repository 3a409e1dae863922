// The most common kind of route: it refuses unknown query parameters, and answers 200 with JSON.
import type { Call, Route } from '../call.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

export interface Asked {
  readonly call: Call
  readonly query: Record<string, string>
  /** The first parameter in the path, not yet validated. */
  readonly name: string
}

export function jsonRoute(
  method: Route['method'],
  path: string,
  about: RouteDescription,
  bodyOf: (asked: Asked) => object | Promise<object>
): Route {
  const answer = async (call: Call) => ({
    status: 200,
    body: await bodyOf({ call, query: readQuery(call), name: call.params[0] ?? '' })
  })
  return { method, path, about, answer }
}

/** A GET for probes and monitors. Unlike `jsonRoute`, it ignores the query. */
export function probeRoute(path: string, about: RouteDescription, bodyOf: () => object): Route {
  return { method: 'GET', path, about, answer: () => ({ status: 200, body: bodyOf() }) }
}
