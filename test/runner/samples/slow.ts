// Each part takes longer than the process may be idle before its tests start.
import { execFileSync } from 'node:child_process'
import { before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'

const MS = 2_500

// This process sleeps, while a thread of its child wants a core. It makes no difference whether
// that thread gets one.
const work = `const until = Date.now() + ${MS}; while (Date.now() < until);`
execFileSync(process.execPath, ['-e', `new worker_threads.Worker('${work}', { eval: true })`])

before(() => setTimeout(MS))
test('waits', () => setTimeout(MS))
