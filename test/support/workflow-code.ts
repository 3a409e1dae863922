// A workflow for the tests that follow and operate runs, and the class that it calls.
export const LEDGER = `export default class Ledger {
  lines: string[] = []
  add(line: string) { return this.lines.push(line) }
  all() { return this.lines }
}`

/**
 * The text of a workflow that waits for the signal `answer`. By default, it throws if the answer
 * has no `by`. The options replace pieces of its code: `by` reads the answer, `first` is the first
 * line in the ledger, and `more` is appended.
 */
export function approveText({
  by = 'answer.by.toUpperCase()',
  first = "'asked ' + euros",
  more = ''
} = {}): string {
  return `import { comet } from 'halley-dht/object'
export default async function approve(euros: number) {
  const ledger = comet.object('ledger', comet.runId)
  await ledger.add(${first})
  await comet.receive('hurry', { timeout: 1 })
  console.log('waiting for', euros)
  comet.progress({ asked: euros })
  const answer = await comet.receive('answer', { timeout: '3d' })
  const by = ${by}
  await ledger.add('paid')
  return { by, euros }
}
${more}`
}

export type Approve = (euros: number) => Promise<{ by: string; euros: number }>
