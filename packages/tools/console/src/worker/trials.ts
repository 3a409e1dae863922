// The web worker of the Code section: runs events in the same sandbox that nodes use. So unsaved
// code never runs on a node, and the page stays responsive while a handler runs.
import { ModelError, OBJECT_LIMITS, parseJson } from '@halley/model'
import { createSandbox, type Sandbox } from '@halley/sandbox'
import { DEFAULT_LIMITS } from '@halley/sandbox/internal'
import {
  runEvent,
  sharesOf,
  TRIAL_SANDBOX,
  type Trial,
  trialJson,
  trialLimits,
  warningsAbout
} from '@halley/testing/trial'
import type { TrialAnswer, TrialRequest } from './messages.ts'

/** The web worker's global scope. */
declare const self: {
  onmessage: (event: { readonly data: TrialRequest }) => Promise<void>
  postMessage(answer: TrialAnswer): void
}

let sandbox: Promise<Sandbox> | undefined

self.onmessage = async ({ data }) => {
  const { id } = data
  try {
    sandbox ??= createSandbox(TRIAL_SANDBOX)
    self.postMessage({ id, ...(await answer(await sandbox, data)) })
  } catch (error) {
    const code = error instanceof ModelError ? error.code : 'INTERNAL'
    self.postMessage({ id, error: { code, message: (error as Error).message } })
  }
}

async function answer(
  sandbox: Sandbox,
  { code, event, values, limits: usual = OBJECT_LIMITS, deployedLimits }: TrialRequest
): Promise<Omit<TrialAnswer, 'id'>> {
  const [limits, deployed] = [deployedLimits ?? usual, deployedLimits !== undefined]
  const given = Object.entries(values).map(([name, text]) => [name, parseJson(text, `"${name}"`)])
  const trial = { ...Object.fromEntries(given), event, deployed } as Trial
  const { outcome, calls } = await runEvent(sandbox, code, 'object.aso.js', trial, limits)
  const shares = sharesOf(outcome, code, limits, deployed)
  if (!outcome.ok) return { error: outcome.error, shares }
  const warnings = event === 'load' ? await warningsAbout(code, outcome, trial.ordered) : []
  return {
    outcome: trialJson(outcome, calls, {
      ...DEFAULT_LIMITS,
      ...trialLimits(code, limits, deployed)
    }),
    shares,
    warnings
  }
}
