// Sorts the test files into tiers, and those of a tier into jobs.
//
// A file is long if it starts a process, a browser or a real node, or listens on a socket. The
// sources show that: its own, and those of the test helpers that it imports. A file that only
// computes is quick. The lists below name the exceptions.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, matchesGlob, sep } from 'node:path'
import { type Job, jobOfFiles, type Tier } from './job.ts'

const ALL = '{test,packages/*/*/test,sandbox/test,examples,benchmarks/test}/**/*.test.ts'

/** What starts a process or opens a socket. */
const REAL =
  /from '(node:child_process|node:dgram|playwright-core)'|\b(createNode|createLibp2p\w*|start(Gateway|Bittorrent|Tracker|Mainline|LocalNetwork))\(|\.listen\(|new WebSocketServer\(/

/**
 * A module may keep one timer for the whole process, as `fetch` does. If it sets that timer while
 * timers are mocked, the timer never fires. So files that mock timers share a process only with
 * each other.
 */
const MOCKS_TIMERS = /\bmock\.timers\.enable\(/

/**
 * Files that start processes and are quick all the same, so that the quick tier touches every part
 * of the product, and the runner.
 */
const SMOKE: readonly string[] = [
  'packages/tools/cli/test/demo.test.ts',
  'test/runner/test-process.test.ts'
]

/**
 * Files that are long although their sources do not show it: they compute for seconds, or let the
 * product open sockets.
 */
const SLOW: readonly string[] = [
  'benchmarks/test/{bittorrent,breadth,compare,duel,failures,figures,keys,quick,scale,soak}.test.ts',
  'examples/!(counter|password|recursive-get|self-destruct)/simulated.test.ts',
  'examples/{shopping-cart/cart,test/money,test/strangers}.test.ts',
  'packages/applications/bittorrent/test/{feed,items/items,policy,saved-policy,swarm/{keeper,swarm-object}}.test.ts',
  'packages/applications/servers/test/released/*.test.ts',
  'packages/applications/servers/test/{archive,topics,web-cache}/simulated.test.ts',
  'packages/dht/membership/test/{clocks,coordinates,counts,gossip,overlay}.test.ts',
  'packages/dht/model/test/crdt/{merges,size}.test.ts',
  'packages/dht/network/test/{lanes,overlay,udp-socket}.test.ts',
  'packages/dht/replication/test/{purging,stuck-work}.test.ts',
  'packages/dht/storage/test/{lmdb,log,logged,memory}.test.ts',
  'packages/dht/{model/test/hostile-bytes,replication/test/{outages,revision-random}}.test.ts',
  'packages/interfaces/client/test/rooms/{access,yjs-{overwritten,refusals,size,storage}}.test.ts',
  'packages/measuring/lab/test/!(matrix|metrics|read).test.ts',
  'packages/measuring/simulator/test/{at-rest,checkers,determinism,free-keys,groups,kept,long-absence,long-turns}.test.ts',
  'packages/measuring/simulator/test/{moves,mutations,plan-text,rolling-quorum,seeds,set-aside,shrink,stalls,visitors}.test.ts',
  'packages/measuring/testing/test/{churn,network}.test.ts',
  'packages/node/node/test/cores/memory.test.ts',
  'packages/node/node/test/health/event-monitor.test.ts',
  'packages/node/topics/test/!(swarm-peers).test.ts',
  'packages/ordered/aso/test/{meaning,packages,visibility}.test.ts',
  'packages/ordered/order/test/{clocks,creation,full-disk,hostile,indexes,limits}.test.ts',
  'packages/tools/{cli,cli-kit}/test/{arguments,dev,settings}.test.ts',
  'sandbox/test/{attacks/sweep,attempts,batch-lost,chains,collections,faithfulness,fuzz/fuzz,hot,isolation}.test.ts',
  'sandbox/test/{large-states,long-runs,oversize,pool-lost,thread-choice,translation}.test.ts',
  'test/faults/month/checks.test.ts',
  'test/features/classes/reads/*.test.ts',
  'test/features/classes/{answered-deploys,caches,call-order,classes,deploy-warnings}.test.ts',
  'test/features/classes/{migrations,rows,upgrades,value-types}.test.ts',
  'test/features/conflicts/crossing/crossing.test.ts',
  'test/features/conflicts/{bystanders,concurrent,deleted-deploys,merged-lifetime}.test.ts',
  'test/features/conflicts/{merged-timers,missed-deploys,repair}.test.ts',
  'test/features/crdt/*.test.ts',
  'test/features/limits/limit-advice.test.ts',
  'test/features/limits/{deployed-limits,full-objects,large-events,largest-inputs}.test.ts',
  'test/features/objects/owners.test.ts',
  'test/features/objects/{answers,asking-all,busy-object,code,deploy,owned-creation}.test.ts',
  'test/features/open-network/{creators,features,odd-node,owners,rivals,rules,seniority}.test.ts',
  'test/features/operating/problems.test.ts',
  'test/features/ordered/{failed-sends,orderly-stops,outbox-exports,outbox}.test.ts',
  'test/features/queries/{changed-fields,clocks,drawn-deploys,filters,indexes,live-pages}.test.ts',
  'test/features/queries/{provisional,simulated,unique}.test.ts',
  'test/features/replication/{copies,full-replica,other-quorums,replication,select}.test.ts',
  'test/features/rooms/{faults,rooms}.test.ts',
  'test/features/timers/{failing-timers,stuck-timers,timers}.test.ts',
  'test/features/topics/*.test.ts',
  'test/features/values/{absence,consistency,end-of-life}.test.ts',
  'test/features/workflows/{cancel,cleanups,endings,faults,races,rentals,repetitions}.test.ts',
  'test/features/workflows/{replay,requests,resume,rules,sdks,steps,workflows}.test.ts',
  'test/generated/differential/*.test.ts',
  'test/generated/differential/workflows/runs.test.ts',
  'test/generated/merges/many.test.ts',
  'test/manual/pages/{classes,lab}.test.ts',
  'test/papers/comet/{held,merge-answers,seed,select-replicas,timers-and-merges}.test.ts',
  'test/releases/released/journals/*.test.ts',
  'test/releases/released/programs/{programs,workflow-cancel,workflow-marks}.test.ts',
  'test/releases/released/programs/{workflow-races,workflow-rules}.test.ts'
]

/**
 * Files that take so long that only the release tier runs them. In the other tiers, a cheaper test
 * or another project's client covers the same subject.
 */
const SLOWEST: readonly string[] = [
  'examples/{agent/killed,shared-document/browsers,test/{pages,readmes}}.test.ts',
  'examples/{{auction,chat-room,job-queue,tracker}/simulated,trackerless/trackerless}.test.ts',
  'packages/applications/bittorrent/test/swarm/largest-swarm.test.ts',
  'packages/applications/servers/test/{*/serve,forwarded}.test.ts',
  'packages/interfaces/client/test/rooms/yjs-size.test.ts',
  'packages/measuring/lab/test/{local,nodes,overlay,results}.test.ts',
  'packages/measuring/simulator/test/main.test.ts',
  'packages/tools/cli/test/{dev-app,launcher,long-commands,outbox,undo-books}.test.ts',
  'sandbox/test/caches.test.ts',
  'test/faults/force/{clusters,full-disk,ring}.test.ts',
  'test/features/classes/sweeps.test.ts',
  'test/features/limits/large-classes.test.ts',
  'test/features/ordered/disks.test.ts',
  'test/generated/fuzz/fuzz.test.ts',
  'test/manual/pages/{react,three-nodes}.test.ts',
  'test/releases/released/{3c16245f,687cd01b,a33835a3,applications,bbe72deb,be430ab1}.test.ts',
  'test/releases/released/{ec452fce,f6bb5149}.test.ts',
  'test/releases/upgrade/outdated.test.ts'
]

/**
 * Matches a file with tests that are tagged `[release]` (support/release.ts). The release tier runs
 * those tests, and the file's own tier runs the others.
 */
const TAGGED = /\[release\]['"`]|\bforReleaseIf\(/

/** Files that use a simulated network with real handlers. */
const SIMULATED = `{${[
  'packages/measuring/testing/test/**',
  'packages/applications/servers/test/*/simulated.test.ts',
  'examples/*/{simulated,trackerless,cart}.test.ts',
  'test/{features,generated/{differential,merges},papers/comet,releases/released/programs}/**'
].join(',')}}`

/** The tests of the pure packages, and of the node's cores. */
const CORES = `{${[
  'packages/*/{basics,model,membership,objects,order,request-path,replication,simulator}/test/**',
  'packages/node/node/test/cores/**'
].join(',')}}`

/**
 * The files of each pattern share processes, because loading and warming up their common code takes
 * longer than most tests.
 */
const TOGETHER: Readonly<Record<'quick' | 'long', readonly string[]>> = {
  quick: [SIMULATED, 'sandbox/test/**', CORES, ALL],
  long: [
    'packages/tools/{cli,cli-kit,exports,project}/test/**',
    'packages/*/{backups,classes,library,local-client,topics}/test/**',
    'packages/node/node/test/!(cores)/**',
    'packages/*/{lab,servers}/test/**/!(simulated.test.ts)',
    'packages/applications/bittorrent/test/**',
    'packages/dht/network/test/**',
    'packages/interfaces/gateway/test/**',
    'packages/dht/storage/test/**',
    '{benchmarks,packages/ordered/aso}/test/**',
    SIMULATED,
    '{examples/test/{money,strangers},test/manual/pages/{classes,lab}}.test.ts',
    'test/manual/pages/*',
    'test/{networks/libp2p,papers,support}/*',
    'test/releases/released/journals/*',
    'sandbox/test/{attacks/{attacks,sweep},attempts,determinism,fuzz/fuzz}.test.ts',
    'sandbox/test/*',
    CORES
  ]
}

/** Files that need a process of their own. */
const ALONE: readonly string[] = [
  // This file measures the heap.
  'packages/node/node/test/cores/memory.test.ts',
  // This file moves the monotonic clock.
  'test/features/replication/stand-in-wait.test.ts',
  // This file replaces modules that other tests import.
  'test/features/open-network/features.test.ts',
  // Each of these takes as long as a whole job of its tier.
  'packages/tools/cli/test/demo.test.ts',
  'test/features/limits/{large-files,large-values,small-heap}.test.ts',
  'packages/measuring/simulator/test/mutations.test.ts'
]

/**
 * The most files of a job. Long files take longer, and a job that outlasts the others leaves a core
 * idle.
 */
const JOB_FILES = { quick: 200, long: 30 }

export function jobsOfTier(tier: Tier): Job[] {
  const [smoke, slow, slowest] = [find(SMOKE), find(SLOW), find(SLOWEST)]
  const tierOf = (file: string): Tier => {
    if (smoke.has(file)) return 'quick'
    if (slowest.has(file)) return 'release'
    return slow.has(file) || uses(REAL, file) ? 'long' : 'quick'
  }
  const all = [...find([ALL])].sort()
  const own = all.filter((file) => tierOf(file) === tier)
  if (tier !== 'release')
    return inProcesses(own, tier).map((files) => jobOfFiles(files, 'untagged'))
  const tagged = all.filter(
    (file) => !own.includes(file) && TAGGED.test(readFileSync(file, 'utf8'))
  )
  return [
    ...own.map((file) => jobOfFiles([file])),
    ...inProcesses(tagged, 'long').map((files) => jobOfFiles(files, 'tagged'))
  ]
}

/** The test files that run with each change, in any checkout. */
export function testsOfChanges(): string[] {
  const slowest = new Set(globSync([...SLOWEST]))
  return globSync(ALL)
    .filter((file) => !slowest.has(file))
    .sort()
}

/** Files with the same result may share a process. */
export function processOf(file: string): string {
  const matches = (pattern: string) => matchesGlob(file, pattern)
  if (ALONE.some(matches)) return file
  const group =
    TOGETHER.long.find(matches) ?? (SLOW.some(matches) || uses(REAL, file) ? file : 'quick')
  return `${group} ${uses(MOCKS_TIMERS, file)}`
}

function inProcesses(files: readonly string[], tier: 'quick' | 'long'): string[][] {
  const alone = find(ALONE)
  const together = TOGETHER[tier].map((pattern) => find([pattern]))
  const groups = Map.groupBy(files, (file) => {
    const group = alone.has(file) ? -1 : together.findIndex((set) => set.has(file))
    return group < 0 ? file : `${group} ${uses(MOCKS_TIMERS, file)}`
  })
  return [...groups.values()].flatMap((group) => {
    const length = Math.ceil(group.length / JOB_FILES[tier])
    return Array.from({ length }, (_, part) => group.filter((_, at) => at % length === part))
  })
}

/** @throws Error if a pattern matches nothing, as after a file was renamed */
function find(patterns: readonly string[]): Set<string> {
  return new Set(
    patterns.flatMap((pattern) => {
      const files = globSync(pattern)
      if (files.length === 0) throw new Error(`no file is called ${pattern}`)
      return files
    })
  )
}

/** Whether the pattern occurs in the file, or in a test helper that it imports. */
function uses(pattern: RegExp, file: string, seen = new Set<string>()): boolean {
  // Test texts also quote imports of files that do not exist.
  if (seen.has(file) || !existsSync(file)) return false
  seen.add(file)
  const text = readFileSync(file, 'utf8')
  const imported = [...text.matchAll(/^(?:import (?!type ).*|\}) from '(\.[^']*\.ts)'$/gm)]
  const helpers = imported
    .map(([, path = '']) => join(dirname(file), path))
    .filter((path) => path.split(sep).includes('test'))
  return pattern.test(text) || helpers.some((helper) => uses(pattern, helper, seen))
}
