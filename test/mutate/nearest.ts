// Chooses the test files that are likely to catch a fault in a source file soon. Most sources are
// needed by hundreds of test files, too many to run for each mutant.
import type { Graph } from './graph.ts'

/** This many test files are chosen even if they have nothing in common with the source. */
const AT_LEAST = 3

/**
 * Returns the tests that depend on the source, and that are in its package, share a word of its
 * path, or have changed with it. The more of that holds, and the more direct a test is, the earlier
 * it comes.
 */
export function nearestTests(
  source: string,
  tests: readonly string[],
  graph: Graph,
  changed: ReadonlySet<string>
): string[] {
  const edges = graph.dependents([source])
  const own = partsOf(source)
  return tests
    .filter((test) => edges.has(test) && !test.startsWith('test/architecture/'))
    .map((test) => {
      const { home, words } = partsOf(test)
      const likeness =
        2 * words.intersection(own.words).size +
        Number(home === own.home) +
        Number(changed.has(test))
      return {
        test,
        likeness,
        distance: Math.min(edges.get(test)!, 4) - 3 * likeness
      }
    })
    .sort((a, b) => a.distance - b.distance)
    .filter(({ likeness }, at) => likeness > 0 || at < AT_LEAST)
    .map(({ test }) => test)
}

/** The package of a file, and the words of its path within it, in the singular. */
function partsOf(file: string): { home: string; words: Set<string> } {
  const [home = '', rest = ''] = `/${file}`.split(/\/(?:src|test)\/(.*)/)
  const words = rest.replace(/\..*/, '').split(/[/-]/)
  return { home, words: new Set(words.map((word) => word.replace(/s$/, ''))) }
}
