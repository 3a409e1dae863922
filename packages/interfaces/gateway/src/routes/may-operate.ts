// Tells whether a client has the right `operate`. Some routes need only a weaker right, but show
// more to an operator: `/v1/health` and `inspect`.
import type { Call } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'

export function mayOperate(call: Call): boolean {
  try {
    call.requireRight('operate')
    return true
  } catch (error) {
    if (error instanceof GatewayError) return false
    throw error
  }
}
