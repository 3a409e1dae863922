// Orders the work that a node defers to the end of a turn, which is one iteration of the event loop.
//
// A node first reads all its sockets. It then takes everything that has arrived through these stages, in the same turn:
//
//   requests   Gateways pass their requests to the node.
//   cores      The driver feeds the cores the inputs that it has gathered.
//   output     The frames for each peer are written together.
//
// A `setImmediate` for each of them would not do: one that is set by another waits for the next turn. On a busy node, a request would then
// lose a whole turn at each stage, and a peer would get several small writes instead of one.

// The import keeps the real function if a program's tests fake the global one. A faked one that never ran would stop all nodes of the process.
import { setImmediate } from 'node:timers'

export type Stage = 'requests' | 'cores' | 'output'

interface Queue {
  tasks: (() => void)[]
  /** How many immediates are about to run this queue. */
  scheduled: number
}

const QUEUES: Record<Stage, Queue> = {
  requests: { tasks: [], scheduled: 0 },
  cores: { tasks: [], scheduled: 0 },
  output: { tasks: [], scheduled: 0 }
}
const IN_ORDER = Object.values(QUEUES)

/** Runs the task at that stage of this turn, or of the next turn if the stage has begun. Promises settle between two stages. */
export function atEndOfTurn(stage: Stage, task: () => void): void {
  QUEUES[stage].tasks.push(task)
  if (QUEUES[stage].scheduled > 0) return
  for (const queue of IN_ORDER) {
    queue.scheduled++
    setImmediate(() => run(queue))
  }
}

function run(queue: Queue): void {
  const { tasks } = queue
  queue.tasks = []
  queue.scheduled--
  for (const task of tasks) {
    try {
      task()
    } catch (error) {
      // The error stays uncaught, as that of any immediate, but the other tasks still run.
      queueMicrotask(() => {
        throw error
      })
    }
  }
}
