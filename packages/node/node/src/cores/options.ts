// All options of a node's cores, with their defaults: those of the DHT, and those of ordered
// objects.
import { ORDER_DEFAULTS, type OrderOptions, type OrderTuning } from '@halley/order'
import { DHT_DEFAULTS, type DhtOptions } from '@halley/request-path'

export interface NodeOptions
  extends DhtOptions,
    OrderTuning,
    Pick<OrderOptions, 'destinationTimeouts' | 'destinationUrls'> {}

export const NODE_DEFAULTS: NodeOptions = { ...DHT_DEFAULTS, ...ORDER_DEFAULTS }
