// A few worlds without faults. The long tier also runs hundreds of worlds with faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { failure, report } from '../src/cli/report.ts'
import { runSeed } from '../src/run/run.ts'

for (let seed = 1; seed <= 6; seed++)
  test(
    forReleaseIf(seed > 2, `all checks hold in a world without faults, with seed ${seed}`),
    () => {
      const result = runSeed(String(seed), { fair: true })
      assert.equal(result.violations.length, 0, failure(report(result), true))
    }
  )
