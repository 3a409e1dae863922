// @halley/node/handlers: runs handlers in the sandbox, also in the test network.
export { evaluate, evaluateJob } from './evaluate.ts'
export { Validators } from './validators.ts'
