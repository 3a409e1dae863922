// Checks that simulated nodes do not malfunction: they do not throw, others can decode their messages, and their deadlines advance.
import { MALFORMED } from '../world/trace.ts'
import type { Story, Violation } from './story.ts'

/** A node never throws, never fails an assertion, and never sends a message that cannot be decoded. */
export function unbroken({ events }: Pick<Story, 'events'>): Violation[] {
  const check = 'unbroken'
  const found: Violation[] = []
  for (const event of events) {
    if (event.type === 'threw')
      found.push({ check, message: `${event.node} threw: ${event.error}`, at: event.at })
    else if (event.type === 'broken')
      found.push({ check: 'asserted', message: `${event.node}: ${event.message}`, at: event.at })
    else if (event.type === 'dropped' && event.why.startsWith(MALFORMED)) {
      const message = `${event.from} sent a ${event.message.type} that is ${event.why}`
      found.push({ check, message, at: event.at })
    }
  }
  return found
}

/** A node that is woken at its deadline names a later one, or none. Otherwise a driver would wake it in an endless loop. */
export function progress({ events }: Pick<Story, 'events'>): Violation[] {
  const violations: Violation[] = []
  for (const event of events) {
    if (event.type !== 'ticked' || event.next === undefined || event.next > event.now) continue
    const message = `${event.node} was woken at ${event.now} and names ${event.next} as its next deadline`
    violations.push({ check: 'progress', message, at: event.at })
  }
  return violations
}
