// The thread in which a node lints larger programs (linter.ts). It answers each text with its
// warnings.
import { parentPort } from 'node:worker_threads'
import { warningsOf } from '@halley/aso/lint'

parentPort?.on('message', (code: string) =>
  parentPort?.postMessage(warningsOf(code, [], { withSiblings: true }))
)
