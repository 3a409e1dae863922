// Checks that simulated nodes do not malfunction: they do not throw, others can decode their
// messages, and their deadlines advance.
import { MALFORMED } from '../world/trace.ts'
import type { Story, Violation } from './story.ts'

/**
 * A node never throws, never fails an assertion, and never sends a message that cannot be decoded.
 */
export function* unbroken({ events }: Pick<Story, 'events'>): Iterable<Violation> {
  const check = 'unbroken'
  for (const event of events) {
    const { node, at } = event
    if (event.type === 'threw') yield { check, message: `${node} threw: ${event.error}`, at }
    else if (event.type === 'broken')
      yield { check: 'asserted', message: `${node}: ${event.message}`, at }
    else if (event.type === 'dropped' && event.why.startsWith(MALFORMED))
      yield {
        check,
        message: `${event.from} sent a ${event.message.type} that is ${event.why}`,
        at
      }
  }
}

/**
 * A node that is woken at its deadline names a later one, or none. Otherwise a driver would wake it
 * in an endless loop.
 */
export function* progress({ events }: Pick<Story, 'events'>): Iterable<Violation> {
  for (const event of events) {
    if (event.type !== 'ticked' || event.next === undefined || event.next > event.now) continue
    const message = `${event.node} was woken at ${event.now} and names ${event.next} as its next deadline`
    yield { check: 'progress', message, at: event.at }
  }
}
