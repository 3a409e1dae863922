// Holds what a call allocates and calls to a budget. A change that lowers a count lowers its budget too.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bench, show, totalOf } from '../src/suites/counts.ts'

/** About a tenth above the counts on one node. Three nodes have more room, since their timing decides how many calls share a message. */
const BUDGETS = {
  one: { bytes: 16_000, buffers: 14, promises: 5, functionCalls: 2_300 },
  many: { bytes: 17_500, buffers: 17, promises: 5.5, functionCalls: 2_600 },
  many3: { bytes: 35_000, buffers: 54, promises: 14, functionCalls: 5_000 }
}

for (const [name, budget] of Object.entries(BUDGETS))
  test(`a call stays within its budgets in the case ${name}`, { timeout: 600_000 }, async () => {
    const result = await bench(name)
    for (const [kind, allowed] of Object.entries(budget)) {
      const used = totalOf(result[name]!, kind as keyof typeof budget)
      assert.ok(used <= allowed, `${kind}: ${used}, and ${allowed} are allowed\n${show(result)}`)
      assert.ok(
        used > allowed / 2,
        `${kind}: only ${used} of ${allowed}. Lower the budget, or mend its probe`
      )
    }
  })
