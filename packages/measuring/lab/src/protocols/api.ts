// What the file of a protocol can import from `halley-dht/lab`.
export type { Prng } from '@halley/basics'
export type { IdSet, Ids } from '../overlay/ids.ts'
export { BITS, clockwise, SPACE, type Space, sharedBits } from '../overlay/space.ts'
export { Chord } from './chord.ts'
export { KadDht, Kademlia } from './kademlia.ts'
export { parameters } from './parameters.ts'
export { Pastry } from './pastry.ts'
export {
  type Lookup,
  type LookupOptions,
  type Measured,
  type Message,
  type Network,
  Peer,
  type Seat
} from './peer.ts'
export { Ring } from './ring.ts'
