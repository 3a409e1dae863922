// The queue of inputs (inputs.ts) that wait for the node's state machine, and the order in which it
// gets them. The driver and the simulator share this queue.
//
// Inputs keep their order, with two exceptions. Both keep a node that was paused from writing for
// clients that have given up meanwhile:
//
//   time.resumed   comes first, so that each queued write has to ask its client's node for
//                  permission (request/permission.ts).
//   client.gone    overtakes everything but its own request and `time.resumed`, so that this
//                  permission is refused.
import type { Input } from './inputs.ts'

export class InputQueue {
  readonly #inputs: Input[] = []

  add(input: Input): void {
    if (input.type === 'time.resumed') this.#inputs.unshift(input)
    else if (input.type !== 'client.gone') this.#inputs.push(input)
    else {
      const after = this.#inputs.findLastIndex(
        (other) => other.type === 'time.resumed' || isFrom(other, input.id)
      )
      this.#inputs.splice(after + 1, 0, input)
    }
  }

  /**
   * Adds inputs at the front of the queue: those that a starting node has to get before anything
   * else.
   */
  prepend(inputs: readonly Input[]): void {
    this.#inputs.unshift(...inputs)
  }

  /** Removes the next input. */
  take(): Input | undefined {
    // `pop` for the last item, because `shift` would make V8 free the array's storage.
    return this.#inputs.length > 1 ? this.#inputs.shift() : this.#inputs.pop()
  }
}

function isFrom(input: Input, client: number): boolean {
  if (input.type === 'batch') return input.inputs.some((one) => isFrom(one, client))
  return (input.type === 'client.request' || input.type === 'client.watch') && input.id === client
}
