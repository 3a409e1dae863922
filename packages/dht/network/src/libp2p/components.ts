// Replaces parts of the libp2p instance (the host) for a single service, such as identify or
// kad-dht. A service reaches the host only through the components that its factory is given, so
// this needs no private member.
import type { StreamHandler, StreamHandlerOptions } from '@libp2p/interface'
import type { Components } from './types.ts'

/**
 * @param parts replace the components of their names, and need only the methods that the service
 *   calls
 */
export function withParts<All extends object>(
  components: All,
  parts: { [Name in keyof All]?: Partial<All[Name]> }
): All {
  return Object.setPrototypeOf({ ...parts }, components)
}

/** A service whose stream handler is wrapped when it is registered. */
export function withHandler<Service>(
  create: (components: Components) => Service,
  wrap: (handler: StreamHandler, components: Components) => StreamHandler
): (components: Components) => Service {
  return (components) => {
    const registrar = {
      handle: (protocol: string, handler: StreamHandler, options?: StreamHandlerOptions) =>
        components.registrar.handle(protocol, wrap(handler, components), options),
      unhandle: (protocol: string) => components.registrar.unhandle(protocol)
    }
    return create(withParts(components, { registrar }))
  }
}
