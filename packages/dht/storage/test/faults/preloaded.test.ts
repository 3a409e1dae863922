// Injects each kind of error at each system call that writes or syncs, and then checks what a kill
// would leave. The calls are intercepted by a preloaded library (preload.c), so those within LMDB
// fail too.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { forReleaseIf } from '../../../../../test/support/release.ts'
import { withFolder } from '../words.ts'
import { WORKLOADS } from './trials.ts'

const run = promisify(execFile)
const skip = process.platform !== 'linux' && 'this machine is not Linux'

for (const lasts of ['once', 'file', 'disk'])
  describe(forReleaseIf(lasts !== 'once', `failing system calls (${lasts})`), { skip }, () => {
    for (const name of [...Object.keys(WORKLOADS), 'a backup'])
      it(name, () =>
        withFolder(async (folder) => {
          const [library, plan] = [join(folder, 'preload.so'), join(folder, 'plan')]
          await run('gcc', [
            '-shared',
            '-fPIC',
            '-o',
            library,
            join(import.meta.dirname, 'preload.c')
          ])
          writeFileSync(plan, new Uint8Array(64))
          const env = { ...process.env, LD_PRELOAD: library, FAULT_PLAN: plan }
          const words = [join(import.meta.dirname, 'preloaded-disk.ts'), name, lasts]
          assert.equal((await run(process.execPath, words, { env })).stdout, 'passed\n')
        })
      )
  })
