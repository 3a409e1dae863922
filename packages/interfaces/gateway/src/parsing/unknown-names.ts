// Refuses the query parameters and the `Halley-` headers that the API does not have, before a route
// runs. A route reads only what it knows, so it would ignore `?dryRun=true` or a misspelt
// `Halley-Pin`.
import { nearestName } from '@halley/basics/spelling'
import type { Call, Route } from '../call.ts'
import { invalid, readQuery } from './read-request.ts'

/**
 * Wraps the routes below `/v1` with the check. Probes, metrics and the console are outside `/v1`,
 * and are not checked, because their callers add parameters of their own. For the same reason,
 * requests to a class that answers HTTP are not checked either.
 */
export function refusingUnknownNames(routes: readonly Route[]): Route[] {
  // A client may send the same headers with all its requests, so those of every route are allowed.
  const headers = routes.flatMap(({ about }) => Object.keys(about.headers ?? {}))
  const known = new Set(headers.map((name) => name.toLowerCase()))
  const check = (call: Call): void => {
    if (call.query !== '') readQuery(call)
    for (const name in call.headers)
      if (name.startsWith('halley-') && !known.has(name))
        throw invalid(
          `unknown header "${name.slice(0, 100)}"; the nearest one is "${nearestName(name, headers)}"`
        )
  }
  return routes.map((route) => {
    if (!route.path.startsWith('/v1/') || route.about.isForClass) return route
    const answer = (call: Call) => {
      check(call)
      return route.answer(call)
    }
    return { ...route, answer }
  })
}
