// Runs inside a node under test. On SIGUSR2 it collects all garbage, and logs the memory that is
// left; the node's metrics include garbage. It is plain JavaScript, because the TypeScript compiler
// of Node.js would add to that memory.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

process.on('SIGUSR2', () => {
  const resident = process.memoryUsage.rss()
  setFlagsFromString('--expose-gc')
  // Buffers are freed in the background. The second collection waits for that.
  runInNewContext('gc(); gc()')
  const { heapUsed: heap, external } = process.memoryUsage()
  const peak = process.resourceUsage().maxRSS * 1_024
  console.error(JSON.stringify({ event: 'collected', bytes: { heap, external, resident, peak } }))
})
