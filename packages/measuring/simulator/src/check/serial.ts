// Checks that each simulated node runs the events of an object one at a time, even while a handler
// waits for an answer from the network.
import { WAITS } from '../world/sandbox.ts'
import type { Checker } from './story.ts'

export const serial: Checker = function* ({ only }) {
  /** The number of the event (its "turn") whose handler is running, by `node key`. */
  const running = new Map<string, number>()
  for (const event of only('invoked', 'given up', 'crashed', 'invoking')) {
    if (event.type === 'invoked' && event.outcome === WAITS) continue
    if (event.type === 'invoked' || event.type === 'given up')
      running.delete(`${event.node} ${event.key}`)
    else if (event.type === 'crashed') {
      for (const name of running.keys()) if (name.startsWith(`${event.node} `)) running.delete(name)
    } else if (event.type === 'invoking') {
      const name = `${event.node} ${event.key}`
      const other = running.get(name)
      running.set(name, event.turn)
      if (other === undefined) continue
      const message = `${event.node} runs ${event.event} on ${event.key} for turn ${event.turn}, while a handler runs for turn ${other}`
      yield { check: 'serial', message, at: event.at }
    }
  }
}
