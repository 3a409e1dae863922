// The types of libp2p that programs see in the options of a node, and in `node.libp2p`.
import type { webcrypto } from 'node:crypto'
import type { Identify } from '@libp2p/identify'
import type { Libp2p, ServiceMap } from '@libp2p/interface'
import type { Ping } from '@libp2p/ping'
import type { Libp2pInit } from 'libp2p'

export type { PrivateKey, ServiceMap } from '@libp2p/interface'

/** What `tcp()` or `memory()` returns. */
export type TransportFactory = NonNullable<Libp2pInit['transports']>[number]

export type Components = Parameters<TransportFactory>[0]

/** The built-in services that programs may use. */
type BuiltIn = { identify: Identify; ping: Ping }

/** As the option `services` of createLibp2p. */
export type ServiceFactories<Services extends ServiceMap = ServiceMap> = {
  [Name in keyof Services]: (components: Components & BuiltIn & Services) => Services[Name]
}

export type NodeLibp2p<Services extends ServiceMap = ServiceMap> = Libp2p<BuiltIn & Services>

// libp2p's declarations use these types of browsers. Without them, a program with neither the library "dom" nor `skipLibCheck` would not
// compile, even if it never used libp2p.
declare global {
  interface EventInit {
    bubbles?: boolean
    cancelable?: boolean
    composed?: boolean
  }
  interface CustomEventInit<T> extends EventInit {
    detail?: T
  }
  interface AddEventListenerOptions extends EventListenerOptions {
    once?: boolean
    passive?: boolean
    signal?: AbortSignal
  }
  interface JsonWebKey extends webcrypto.JsonWebKey {}
}
