// Puts the limits that depend on a request's content in front of a route. All three adapters run the routes that this returns.
import type { Answer, Call, Route, State } from '../call.ts'
import { type ParsedValues, valuesOf } from './sizes.ts'
import type { Visits } from './visits.ts'

export function limited(route: Route, parsed: ParsedValues, visits: Visits): Route {
  const run = (call: Call): Answer | Promise<Answer> => {
    const release = parsed.hold(call.address, valuesOf(route, call))
    return release === undefined ? route.answer(call) : answerThen(route, call, release)
  }
  const answer = (call: Call): Answer | Promise<Answer> =>
    visits.serve(route.isJoin ? { ...call, meter: visits.meterOf(call) } : call, valuesOf(route, call), run)
  return { ...route, answer }
}

/** @param ended is called at least once when the request is answered, or its watch has ended */
async function answerThen(route: Route, call: Call, ended: () => void): Promise<Answer> {
  let answer: Answer | undefined
  try {
    answer = await route.answer(call)
  } finally {
    if (answer?.changes === undefined) ended()
  }
  if (answer.changes === undefined) return answer
  // Nobody asks for the next state of a client that is gone.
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
