// The errors of steps that a workflow runs in the author's own process (caller.ts). An error that a
// step throws as a `Refusal` is not among them.

/** docs/reference/errors.md is generated from this table. */
export const STEP_ERRORS = {
  STEP_FAILED: {
    means:
      'the function of a [step](../build/workflows.md#steps-in-your-own-process) has thrown an error without a code in its last attempt, or the response came from something other than `serveSteps`',
    advice:
      'The step may have taken effect. The response of a proxy is retried only after 408, 429 and 5xx. An unknown function or destination, an invalid value and a bad signature are never retried.',
    retry: true
  },
  STEP_UNKNOWN: {
    means: 'the server of steps has no function of this name',
    advice: 'Deploy the server before the workflow that needs it.'
  },
  STEP_UNVERIFIED: {
    means: 'the server of steps has refused a request whose signature is missing, wrong or too old',
    advice:
      'Give the destination and `serveSteps` the same `secret`. Their clocks may differ by five minutes.'
  }
} as const

/**
 * A step has failed without a `Refusal`. One of its attempts may have taken effect all the same.
 */
export class StepError extends Error {
  /** The name of the error's class. */
  override name = 'StepError'
  /** The code of the error that the function has thrown, or one of Halley's. */
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}
