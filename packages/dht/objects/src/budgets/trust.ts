// Says which code is an operator's, and therefore has a server's limits and no budgets. In a private cluster, where no stranger can run a
// node, that is each class and each object that was deployed: both need the right `operate`. Code that came with a put is a stranger's.
import { type Code, HANDLERS, parseStub, type Sibling } from '@halley/model'
import { deploys, type TurnRequest } from '../turn-request.ts'

/** The facts of an event (../step.ts) that say whose code it runs. */
interface Origin {
  readonly request: TurnRequest
  readonly live: readonly Sibling[]
  readonly options: { readonly isPrivate?: boolean }
}

/** What to store with the code that the request brings. With as many handlers as are allowed, 0.3.0 would have no room for the mark. */
export function trustOf({ request, options }: Origin, handlers: readonly string[]): Pick<Code, 'isDeployed'> {
  return options.isPrivate === true && deploys(request) && handlers.length < HANDLERS
    ? { isDeployed: true }
    : {}
}

/** Whether the code has the limits of deployed code. That includes the code that a deploy brings, which is not stored yet. */
export function hasDeployedLimits(facts: Origin, source: string): boolean {
  const { request, options } = facts
  const isArriving = request.op === 'put' && deploys(request) && request.code === source
  return isArriving ? options.isPrivate === true : isTrusted(facts, source)
}

/** Whether the code that the event runs is an operator's. */
export function isTrusted({ options, live }: Origin, source: string | undefined): boolean {
  if (options.isPrivate !== true) return false
  return (
    parseStub(source) !== undefined || live.some(({ code }) => code?.isDeployed && code.source === source)
  )
}
