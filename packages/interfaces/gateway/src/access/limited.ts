// Wraps a route with the limits that depend on a request's content: its number of JSON values
// (sizes.ts), and a visitor's share of the CPU (visits.ts). All three adapters run the wrapped
// routes.
import type { Answer, Call, Route, State } from '../call.ts'
import { type ParsedValues, valuesOf } from './sizes.ts'
import type { Visits } from './visits.ts'

export function limited(route: Route, parsed: ParsedValues, visits: Visits): Route {
  const run = (call: Call): Answer | Promise<Answer> => {
    const release = parsed.hold(call.address, valuesOf(route, call))
    return release === undefined ? route.answer(call) : answerThen(route, call, release)
  }
  const answer = (call: Call): Answer | Promise<Answer> => {
    const metered = route.about.isJoin ? { ...call, meter: visits.meterOf(call) } : call
    return visits.serve(metered, valuesOf(route, call), run)
  }
  return { ...route, answer }
}

/**
 * Runs the route.
 * @param ended is called at least once when the request is answered, or its watch or its stay in a
 *   room has ended
 */
async function answerThen(route: Route, call: Call, ended: () => void): Promise<Answer> {
  let answer: Answer | undefined
  try {
    answer = await route.answer(call)
  } finally {
    if ((answer?.changes ?? answer?.rest) === undefined) ended()
  }
  // A connection to a room keeps the arguments of its join.
  answer.rest?.then(ended, ended)
  if (answer.changes === undefined) return answer
  // `ended` is also called on a disconnect. The `finally` in `statesThen` may never run if the
  // client is gone, because nobody then asks for the next state.
  call.signal().addEventListener('abort', ended)
  return { ...answer, changes: statesThen(answer.changes, ended) }
}

async function* statesThen(
  states: AsyncIterable<State>,
  ended: () => void
): AsyncGenerator<State, void, void> {
  try {
    yield* states
  } finally {
    ended()
  }
}
