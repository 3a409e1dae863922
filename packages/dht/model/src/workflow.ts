// How the cores recognise a workflow and its runs (docs/internals/workflows.md). A workflow is an ordered class whose code the compiler
// generates, and a run is an instance of it.

/** The second line of a workflow's bundle. */
export const WORKFLOW_LINE = '// halley workflow\n'

const WORKFLOW = /^\/\/ halley bundle of class \S{1,256}\n\/\/ halley workflow\n/

export function isWorkflow(code: string): boolean {
  return WORKFLOW.test(code)
}

/** Whether an instance with these handlers is a run. The adapter of a class has no such handler. */
export function hasRunHandlers(handlers: readonly string[] | undefined): boolean {
  return handlers?.includes('onWorkflow') === true
}

/** Before the method of a message, it makes the message a run's call of that public method. */
export const RUN_CALL = 'await '

/** The same for a query function. The key of such a message only names the class, and chooses the group whose leader runs the function. */
export const RUN_QUERY = `${RUN_CALL}static `

/** What one event of a run may read and write of its rows. An entry of its journal may be as large as the limit of other objects. */
export const RUN_ROW_BYTES = { read: 6 * 2 ** 20, written: 3 * 2 ** 20 } as const
