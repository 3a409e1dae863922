// Decides which test files and steps a change can affect: those that need a changed file, by the graph of the checkout (graph.ts).
import { checkedOutFiles } from './git.ts'
import { Graph } from './graph.ts'
import type { Job } from './job.ts'

/** These decide how modules resolve, and how every test runs. */
const AFFECTS_ALL =
  /(^|\/)package(-lock)?\.json$|^build\.js$|^\.ci\/install$|^test\/runner\/(test-process|file-suite)\.ts$/

/** These read all sources and pages, or check that files exist. */
const READS_ALL = /^test\/architecture\/(architecture|pins)\.test\.ts$/

export interface Selection {
  hasFile(file: string): boolean
  hasStep(step: Job): boolean
}

export const EVERYTHING: Selection = { hasFile: () => true, hasStep: () => true }

/** @param changed paths from the root of the checkout, which is the current folder */
export function affectedBy(
  changed: readonly string[],
  graph = new Graph([...checkedOutFiles(), ...changed])
): Selection {
  if (changed.some((file) => AFFECTS_ALL.test(file))) return EVERYTHING
  const affected = graph.dependents(changed)
  const entries = [...affected.keys()].filter((file) => file.startsWith('dist/'))
  return {
    hasFile: (file) => affected.has(file) || (changed.length > 0 && READS_ALL.test(file)),
    hasStep: ({ command, needs }) =>
      command.some((word) => affected.has(word)) || [...changed, ...entries].some((file) => needs?.test(file))
  }
}
