// Helpers for the tests in this folder: an object with crdt fields on two nodes, the left and the
// right "side" of a partition (test/support/two-sides.ts). A put names one of the object's actions.
// An action is a statement that the test writes, such as `this.count++`.
import type { TestNetworkOptions, TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { twoSides } from '../../support/two-sides.ts'

export function objectWith(fields: string, actions: readonly string[], more = ''): string {
  const cases = actions.map((action) => `case ${JSON.stringify(action)}: { ${action}; return }`)
  return `export default {
    ${fields},
    onUpdate({ action, n }) { switch (action) { ${cases.join('\n')}\n default: return null } },
    ${more}
  }`
}

export const act = (node: TestNode, action: string, n?: number) =>
  node.put('k', { value: { action, n }, update: true })

export interface Crossing {
  readonly fields: string
  readonly before?: string
  /** The right side acts a second after the left one. */
  readonly left: string
  readonly right: string
  readonly more?: string
}

/** What the siblings answer after both sides of a partition have acted. */
export async function cross(
  { fields, before = '', left, right, more }: Crossing,
  options?: TestNetworkOptions
) {
  await using sides = await twoSides(
    objectWith(fields, [...new Set([before, left, right])], more),
    options
  )
  await act(sides.left, before)
  await sides.split()
  await act(sides.left, left)
  await sides.network.advance('1s')
  await act(sides.right, right)
  await sides.heal()
  return await sides.answers()
}
