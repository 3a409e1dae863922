// Adds the embedding program's libp2p services to the built-in ones, and keeps their failures from
// breaking the host.
//
// libp2p starts and stops all its components at once, and gives up at the first error. A service
// that throws would leave the others half started, or keep the sockets from being closed. So its
// error is held back until the host has finished the step, that is, its start or its stop.
import { isStartable } from '@libp2p/interface'
import { messageOf, NetworkError } from '../errors.ts'
import type { Components, ServiceFactories } from './types.ts'

const START = ['beforeStart', 'start', 'afterStart'] as const
const STOP = ['beforeStop', 'stop', 'afterStop'] as const

export class ProgramServices {
  readonly #given: ServiceFactories
  /** The failures of the step that is running. Undefined between steps. */
  #failures: NetworkError[] | undefined

  /** @throws NetworkError BAD_OPTION */
  constructor(given: ServiceFactories = {}) {
    if (typeof given !== 'object' || Array.isArray(given))
      throw badOption(
        'services takes an object with a name for each service, as in { pubsub: gossipsub() }'
      )
    this.#given = given
  }

  /**
   * The factories of all services. The program's come last, so that they can use the built-in ones.
   * @throws NetworkError BAD_OPTION. The factories throw BAD_OPTION and SERVICE_FAILED
   */
  after<BuiltIn extends object>(builtIn: BuiltIn): BuiltIn {
    const factories = Object.entries(this.#given).map(([name, create]) => {
      if (Object.hasOwn(builtIn, name)) throw nameTaken(name)
      if (typeof create !== 'function') throw notAFactory(name)
      return [
        name,
        (components: Parameters<typeof create>[0]) => this.#create(name, create, components)
      ]
    })
    return { ...builtIn, ...Object.fromEntries(factories) }
  }

  /**
   * Starts or stops the host.
   * @throws NetworkError SERVICE_FAILED afterwards, if a service has thrown
   */
  async during(step: () => void | Promise<void>): Promise<void> {
    const failures: NetworkError[] = []
    this.#failures = failures
    try {
      await step()
    } finally {
      this.#failures = undefined
    }
    if (failures.length > 0) throw failures[0]
  }

  #create<All extends Components>(
    name: string,
    create: (components: All) => unknown,
    components: All
  ) {
    if (hasComponent(components, name)) throw nameTaken(name)
    let service: unknown
    try {
      service = create(components)
    } catch (error) {
      throw failure(name, 'its factory', error)
    }
    // `gossipsub` without its parentheses returns the factory.
    if (typeof service === 'function' && !isStartable(service)) throw notAFactory(name)
    if (service instanceof Promise) {
      // The refusal below is reported instead, and an unhandled rejection would end the process.
      service.catch(() => {})
      throw badOption(
        `the factory of the service "${name}" is async, which libp2p does not await; wait in its start()`
      )
    }
    if (!isStartable(service)) return service
    for (const phase of [...START, ...STOP]) {
      const run = service[phase]?.bind(service)
      if (run !== undefined) service[phase] = () => this.#run(name, phase, run)
    }
    return service
  }

  #run(name: string, phase: string, run: () => void | Promise<void>): void | Promise<void> {
    const failures = this.#failures
    // The program has called the method itself.
    if (failures === undefined) return run()
    // Once a service has failed, no other is started. All are still stopped.
    if (failures.length > 0 && START.some((one) => one === phase)) return
    return new Promise<void>((resolve) => resolve(run())).catch((error: unknown) => {
      failures.push(failure(name, `${phase}()`, error))
    })
  }
}

/**
 * libp2p would replace its component with a service of the same name. Reading a component that does
 * not exist throws.
 */
function hasComponent(components: Components, name: string): boolean {
  try {
    Reflect.get(components, name)
    return true
  } catch {
    return false
  }
}

function nameTaken(name: string): NetworkError {
  const remedy = ['identify', 'push', 'ping'].includes(name)
    ? 'every node runs identify, identify push and ping, so leave these out'
    : 'give the service another name'
  return badOption(`the name "${name}" in services is taken by a part of the node: ${remedy}`)
}

function notAFactory(name: string): NetworkError {
  return badOption(`the service "${name}" is not a factory, such as the result of gossipsub()`)
}

function badOption(message: string): NetworkError {
  return new NetworkError('BAD_OPTION', message, { option: 'services' })
}

function failure(service: string, where: string, error: unknown): NetworkError {
  const isDuplicate = error instanceof Error && error.name === 'DuplicateProtocolHandlerError'
  const hint = isDuplicate ? ' (every node runs identify, identify push and ping)' : ''
  const message = `the service "${service}" failed in ${where}: ${messageOf(error)}${hint}`
  return new NetworkError('SERVICE_FAILED', message, { service }, error)
}
