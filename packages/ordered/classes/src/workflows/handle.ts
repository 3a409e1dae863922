// `node.workflow`: a run of a workflow, for the library and the test network.
import {
  type AnyWorkflow,
  type Run,
  type RunMethods,
  type RunParts,
  runOf,
  type Workflow
} from '@halley/aso/run'
import { HalleyError } from '@halley/local-client'
import type { RunOptions } from '../classes/api.ts'
import { objectOf } from '../classes/object.ts'

export function workflowOf<W extends Workflow = AnyWorkflow>(
  classes: Parameters<typeof objectOf>[0],
  name: string,
  id: string,
  options?: RunOptions,
  sleep?: RunParts['sleep']
): Run<W> {
  return runOf(objectOf<RunMethods>(classes, name, id, options), {
    error: ({ code, message, ...place }) => new HalleyError(code, message, place),
    signal: options?.signal,
    ...(sleep && { sleep })
  })
}
