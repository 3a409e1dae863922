// Checks that imports only go down. packages.ts lists the layers, and packages/README.md the parts.
//
// 1. A package imports packages of lower layers only.
// 2. Pure code imports pure code only.
// 3. Relative imports stay within the package, and only tests import tests.
// 4. A test may also import packages of the same layer, or any interface if it tests one, and files
//    that the tests of these packages share.
// 5. Outside its tests, a package imports from its own part and from earlier ones only.
import {
  type Complaint,
  isPure,
  isRelative,
  PACKAGES,
  type Package,
  resolve,
  type Source
} from './packages.ts'

const RULE = 'layers'

/**
 * The interfaces begin at this layer. Their tests use each other in any direction: the client needs
 * a gateway, and the gateway a client.
 */
const INTERFACES = 12

/** The folders of `packages`, in the order in which they build on each other. */
const PARTS = ['dht', 'ordered', 'node', 'interfaces', 'applications', 'measuring', 'tools']

export function checkLayers(sources: readonly Source[]): Complaint[] {
  return sources.flatMap((source) =>
    source.imports.flatMap(({ specifier, line }) => {
      const complaint = isRelative(specifier)
        ? relativeImport(source, specifier)
        : packageImport(source, specifier)
      return complaint === undefined ? [] : [{ path: source.path, line, rule: RULE, ...complaint }]
    })
  )
}

type Reason = Pick<Complaint, 'found' | 'instead'>

function relativeImport({ path, home, isTest }: Source, specifier: string): Reason | undefined {
  const target = resolve(path, specifier)
  if (!target.startsWith(`${home.folder}/`)) {
    if (isTest && isSharedByTests(home, target)) return undefined
    // Benchmarks measure, and the bundlers pack, parts that packages do not export.
    if (home.folder === 'benchmarks' || path.startsWith(`${home.folder}/bin/`)) return undefined
    return {
      found: `'${specifier}' leaves ${home.folder}`,
      instead: 'import the other package by its name'
    }
  }
  if (!isTest && (target.startsWith(`${home.folder}/test/`) || target.endsWith('.test.ts'))) {
    return {
      found: `'${specifier}' is a test`,
      instead: 'move what is needed into src, or the importer into test'
    }
  }
  return undefined
}

/** Whether the file belongs to the tests of a package in this layer or a lower one. */
function isSharedByTests(home: Package, target: string): boolean {
  if (target.startsWith('test/')) return true
  return PACKAGES.some(
    (other) => isOpenToTests(home, other) && target.startsWith(`${other.folder}/test/`)
  )
}

/**
 * The files that another package may import directly, by their specifier. Every other import goes
 * through the package's index.ts. Most are listed because the index would load too much: Node.js
 * into a browser, or the bundler or interpreter into a node.
 */
export const SUBPATHS: ReadonlyMap<string, string> = new Map([
  ['@halley/aso/construction', 'packages/ordered/aso/src/old-data/construction.ts'],
  ['@halley/aso/lint', 'packages/ordered/aso/src/lint.ts'],
  ['@halley/aso/remote', 'packages/ordered/aso/src/remote.ts'],
  ['@halley/aso/room', 'packages/ordered/aso/src/rooms/handle.ts'],
  ['@halley/aso/run', 'packages/ordered/aso/src/workflows/run.ts'],
  // The command loads the rest of the lab only when it runs an experiment or a crawl.
  ['@halley/lab/spreadsheet', 'packages/measuring/lab/src/spreadsheet/index.ts'],
  ['@halley/lab/survival', 'packages/measuring/lab/src/crawl/series/survival.ts'],
  ['@halley/class-model/arguments', 'packages/ordered/class-model/src/arguments.ts'],
  // Its short names, such as `text` and `list`, would crowd the index.
  ['@halley/model/codecs', 'packages/dht/model/src/wire/codecs.ts'],
  ['@halley/model/entries', 'packages/dht/model/src/record/entries.ts'],
  ['@halley/model/json', 'packages/dht/model/src/values/for-browsers.ts'],
  ['@halley/model/conflict', 'packages/dht/model/src/requests/conflict.ts'],
  ['@halley/aso/recovery', 'packages/ordered/aso/src/recovery.ts'],
  ['@halley/model/retries', 'packages/dht/model/src/requests/retries.ts'],
  ['@halley/model/sessions', 'packages/dht/model/src/requests/sessions.ts'],
  ['@halley/node/problems', 'packages/node/node/src/health/problems.ts'],
  // It loads a library of elliptic curves, which most users of the model do not need.
  ['@halley/model/small-order', 'packages/dht/model/src/old-data/small-order.ts'],
  ['@halley/basics/spelling', 'packages/dht/basics/src/spelling.ts'],
  // Browsers load the rest of the package.
  ['@halley/clock/files', 'packages/dht/clock/src/files.ts'],
  ['@halley/clock/streams', 'packages/dht/clock/src/streams.ts'],
  // A node loads these when it first joins a topic.
  ['@halley/mainline/meetings', 'packages/dht/mainline/src/meetings/meetings.ts'],
  ['@halley/topics/real-swarms', 'packages/node/topics/src/swarm/real.ts'],
  ['@halley/topics/swarms', 'packages/node/topics/src/swarm/swarms.ts'],
  ['@halley/network/direct', 'packages/dht/network/src/reach/direct.ts'],
  ['@halley/network/channels', 'packages/dht/network/src/libp2p/channels.ts'],
  ['@halley/network/ip', 'packages/dht/network/src/ip.ts'],
  // These load no libp2p.
  ['@halley/network/machine', 'packages/dht/network/src/machine.ts'],
  ['@halley/network/pongs', 'packages/dht/network/src/pongs.ts'],
  ['@halley/network/udp', 'packages/dht/network/src/udp.ts'],
  ['@halley/node/cores', 'packages/node/node/src/cores/index.ts'],
  ['@halley/node/disk', 'packages/node/node/src/driver/disk/index.ts'],
  ['@halley/node/exposure', 'packages/node/node/src/start/exposure.ts'],
  ['@halley/node/handlers', 'packages/node/node/src/driver/handlers/index.ts'],
  ['@halley/node/health', 'packages/node/node/src/health/index.ts'],
  ['@halley/node/signatures', 'packages/node/node/src/auth/signatures.ts'],
  // The test network runs in browsers too, and has neither of these.
  ['@halley/backups/folder', 'packages/node/backups/src/folder.ts'],
  ['@halley/topics/libp2p', 'packages/node/topics/src/libp2p.ts'],
  // These load no interpreter.
  ['@halley/sandbox/link', 'sandbox/src/link.ts'],
  ['@halley/sandbox/rules', 'sandbox/src/rules.ts'],
  ['@halley/sandbox/internal', 'sandbox/src/internal.ts'],
  ['@halley/sandbox/source-map', 'sandbox/src/source-map.ts'],
  ['@halley/sandbox/values', 'sandbox/src/values/value.ts'],
  // A visiting node starts without Raft.
  ['@halley/order/core', 'packages/ordered/order/src/core.ts'],
  // The lab's model of the overlay needs no node, and starts faster without one.
  ['@halley/simulator/queue', 'packages/measuring/simulator/src/queue.ts'],
  ['@halley/testing/trial', 'packages/measuring/testing/src/trial/index.ts'],
  // It bypasses quorums and handlers, and so is not public.
  ['halley/copy-checksums', 'packages/interfaces/library/src/api/copy-checksums.ts'],
  // Only the gateway needs it. Programs have `copy`.
  ['@halley/backups/copy-stream', 'packages/node/backups/src/copy-stream.ts'],
  // What only Halley's own packages need.
  ['halley/internal', 'packages/interfaces/library/src/internal.ts'],
  // Not in the index, because that is the public interface, which would otherwise change with every
  // new kind of request to a group's leader.
  ['halley/ordered', 'packages/interfaces/library/src/api/ordered.ts'],
  ['halley/simulated', 'packages/interfaces/library/src/api/simulated.ts'],
  // With these two, the commands that only ask a node start without a node's code or a parser of
  // JavaScript.
  ['@halley/node/trouble', 'packages/node/node/src/health/trouble.ts'],
  ['@halley/cli-kit/settings', 'packages/tools/cli-kit/src/settings/parse.ts']
])

function packageImport({ path, home, isTest }: Source, specifier: string): Reason | undefined {
  const target = PACKAGES.find(({ name }) => specifier === name || specifier.startsWith(`${name}/`))
  if (target === undefined) return undefined
  if (target === home) {
    if (isTest) return undefined
    return {
      found: `${home.name} imports itself by name`,
      instead: 'use a relative import of the file'
    }
  }
  if (specifier !== target.name && !SUBPATHS.has(specifier)) {
    return {
      found: `'${specifier}' reaches into ${target.name}`,
      instead: `import '${target.name}'`
    }
  }
  const file = SUBPATHS.get(specifier) ?? `${target.folder}/src/index.ts`
  if (!isTest && isPure(path) && !isPure(file)) return tooHigh(home, target)
  if (!mayImport(home, target, isTest)) return tooHigh(home, target)
  if (isTest || partOf(target) <= partOf(home)) return undefined
  return {
    found: `${home.folder} imports ${target.folder}, which is in a later part`,
    instead: 'move what both need to the earlier part'
  }
}

/** The sandbox belongs to the first part, and the examples and benchmarks to the last. */
function partOf({ folder }: Package): number {
  if (folder === 'sandbox') return 0
  return folder.startsWith('packages/')
    ? PARTS.indexOf(folder.split('/')[1] ?? '')
    : PARTS.length - 1
}

function mayImport(home: Package, target: Package, isTest: boolean): boolean {
  return target.layer < home.layer || (isTest && isOpenToTests(home, target))
}

function isOpenToTests(home: Package, target: Package): boolean {
  return target.layer <= home.layer || home.layer >= INTERFACES
}

function tooHigh(home: Package, target: Package): Reason {
  const where = (one: Package) =>
    `${one.name} (layer ${one.layer}, ${one.pure ? 'pure' : 'with I/O'})`
  return {
    found: `${where(home)} imports ${where(target)}`,
    instead:
      'move what both need to a lower layer, or emit an effect that a higher layer carries out'
  }
}

/**
 * The index.ts of a package is for other packages. Inside the package, such an import would connect
 * all files with each other.
 */
export function checkIndexImports(sources: readonly Source[]): Complaint[] {
  return sources.flatMap(({ path, home, isTest, imports }) =>
    imports
      .filter(
        ({ specifier }) =>
          !isTest &&
          isRelative(specifier) &&
          resolve(path, specifier) === `${home.folder}/src/index.ts`
      )
      .map(({ line, specifier }) => ({
        path,
        line,
        rule: 'layers',
        found: `imports the index of its own package '${specifier}'`,
        instead: 'import the file that declares the name'
      }))
  )
}
