// Combines the transports that the embedding program supplies with the built-in ones.
import { serviceCapabilities, type Transport, transportSymbol } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { messageOf, NetworkError } from '../errors.ts'
import type { Components, TransportFactory } from './types.ts'

/**
 * All transports of a host. A program's own `tcp({ … })` replaces the built-in one, whereas libp2p
 * would refuse two of a kind. Any other transport of the program gets the addresses that it
 * accepts, whereas libp2p would have a built-in one listen there too.
 *
 * libp2p calls the factories in order. Those of the program throw NetworkError BAD_OPTION if they
 * yield no transport.
 */
export function withBuiltIn(
  given: readonly TransportFactory[],
  builtIn: readonly TransportFactory[]
): TransportFactory[] {
  const kinds = new Map<string, Transport>()
  const checked =
    (create: TransportFactory, at: number): TransportFactory =>
    (components) => {
      try {
        const transport = transportOf(create, components)
        const kind = transport[Symbol.toStringTag]
        if (kinds.has(kind)) throw new Error(`the list has ${kind} twice`)
        kinds.set(kind, transport)
        return transport
      } catch (error) {
        const message = `transports[${at}] cannot be used: ${messageOf(error)}`
        throw new NetworkError('BAD_OPTION', message, { option: 'transports' }, error)
      }
    }
  const unlessGiven =
    (create: TransportFactory): TransportFactory =>
    (components) => {
      const transport = create(components)
      const kind = transport[Symbol.toStringTag]
      const isLeft = (address: Multiaddr): boolean =>
        kinds.values().every((one) => one.listenFilter([address]).length === 0)
      // A factory has to return a transport, so one that was replaced gets another name and accepts
      // no address.
      const isReplaced = kinds.has(kind)
      return {
        [transportSymbol]: true,
        [Symbol.toStringTag]: isReplaced ? `replaced ${kind}` : kind,
        [serviceCapabilities]: ['@libp2p/transport'],
        dial: (address, options) => transport.dial(address, options),
        createListener: (options) => transport.createListener(options),
        dialFilter: (addresses) => (isReplaced ? [] : transport.dialFilter(addresses)),
        listenFilter: (addresses) =>
          isReplaced ? [] : transport.listenFilter(addresses).filter(isLeft)
      }
    }
  return [...given.map(checked), ...builtIn.map(unlessGiven)]
}

function transportOf(create: TransportFactory, components: Components): Transport {
  const transport = typeof create === 'function' ? create(components) : undefined
  if (typeof transport?.dialFilter === 'function') return transport
  throw new Error('it is not a factory of a libp2p transport, such as the result of memory()')
}
