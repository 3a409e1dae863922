// Decides which code is trusted as an operator's. Such code has the higher limits of deployed code,
// and no budgets. In a private cluster, every class and every deployed object is trusted, because
// deploying needs the scope `operate`. Code that came with a put is never trusted.
import { type Code, HANDLERS, parseStub, type Replaced, type Sibling } from '@halley/model'
import { deploys, type TurnRequest } from '../turns/turn-request.ts'

/** The facts of an event (../steps/step.ts) that say whose code it runs. */
interface Origin {
  readonly request: TurnRequest
  readonly live: readonly Sibling[]
  readonly rivalry?: { readonly replaced?: readonly Replaced[] } | undefined
  readonly options: { readonly isPrivate?: boolean }
}

/**
 * `{ isDeployed: true }` if the request's code is trusted, and otherwise `{}`. An export stores
 * this flag as one more name in the list of handlers, so code whose list is full cannot get it.
 */
export function trustOf(
  { request, options }: Origin,
  handlers: readonly string[]
): Pick<Code, 'isDeployed'> {
  return options.isPrivate === true && deploys(request) && handlers.length < HANDLERS
    ? { isDeployed: true }
    : {}
}

/**
 * Whether the code has the limits of deployed code. That includes the code that a deploy brings,
 * which is not stored yet.
 */
export function hasDeployedLimits(facts: Origin, source: string): boolean {
  const { request, options } = facts
  const isArriving = request.op === 'put' && deploys(request) && request.code === source
  return isArriving ? options.isPrivate === true : isTrusted(facts, source)
}

/** Whether the code that the event runs is an operator's. */
export function isTrusted({ options, live, rivalry }: Origin, source: string | undefined): boolean {
  if (options.isPrivate !== true) return false
  const hasIt = ({ code }: Sibling): boolean => code?.isDeployed === true && code.source === source
  if (parseStub(source) !== undefined || live.some(hasIt)) return true
  // The code for an upgrade may be only in a tombstone.
  return rivalry?.replaced?.some(({ successor }) => hasIt(successor)) === true
}
