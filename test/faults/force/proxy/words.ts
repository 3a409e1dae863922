// The messages between a test and the process of the proxies.
import type { Weather } from './weather.ts'

export type Order =
  /** Opens a port for a node. The answer contains the port. */
  | { readonly do: 'open'; readonly name: string }
  /** The node runs in the process `pid`, and listens on `port`. */
  | {
      readonly do: 'node'
      readonly name: string
      readonly pid: number
      readonly host: string
      readonly port: number
    }
  /** Sets the link conditions from the nodes `from` to the nodes `to`. */
  | {
      readonly do: 'weather'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly weather: Weather
    }
  /** Resets all connections between the nodes. */
  | { readonly do: 'break'; readonly from: readonly string[]; readonly to: readonly string[] }

export interface Asked {
  readonly id: number
  readonly order: Order
}

export interface Answered {
  readonly id: number
  /** Present in the answer to `open`. */
  readonly port?: number
}
