// Turns a list of findings into the fields of a report. A finding is one problem, with the sentence
// that each field shows for it. health.ts collects the list, and derives the status,
// `halley health` and the readiness from it with these functions, so that they agree.
//
// This file detects nothing. The findings, and so the warnings of `halley health`, come from:
//
//   lasting-problems.ts   what one snapshot of the node shows, and the log reports too. A new kind
//                         usually belongs there. It includes stall-problems.ts
//   cluster-problems.ts   missing nodes and copies, threatened quorums, wrong clocks of peers
//   groups.ts             Raft groups that lack members or a leader
//   part-problems.ts      what the network, the disk and other parts keep track of themselves
//   event-monitor.ts      fault counters that have grown lately (`growing`)
//
// diagnosis.ts has the arithmetic and the advice that several of these share.
import type { HealthProblem } from './problems.ts'

/** The fields that list sentences. `unready` becomes the `reasons` of the readiness. */
type Field = 'warning' | 'failing' | 'beforeStop' | 'unready'

/**
 * A problem, with its sentence for each field in which it appears. Programs match these sentences,
 * so their wording is fixed.
 */
export interface Finding extends Readonly<Partial<Record<Field, string | undefined>>> {
  readonly kind: string
  /** Default: `warn`. */
  readonly level?: HealthProblem['level']
  /** Default: this node. */
  readonly nodes?: readonly string[]
  readonly message: string
  readonly remedy: string
  /** Missing nodes or copies cause it, so the common remedy for those replaces its own. */
  readonly isShortage?: boolean
  /** Objects may lack copies, or groups lack members. */
  readonly isDegraded?: boolean
  /**
   * The kinds that already say the same. While one of them is found, this finding keeps its
   * sentences, but is not listed as a problem.
   */
  readonly repeats?: readonly string[]
}

/** The sentences that the findings contribute to one field, without duplicates. */
export function sentencesOf(findings: readonly Finding[], field: Field): string[] {
  return [...new Set(findings.flatMap((finding) => finding[field] ?? []))]
}

/**
 * The field `problems` of a report.
 * @param commonRemedy what to do about missing nodes or copies (`remedyOf`, in diagnosis.ts)
 */
export function problemsOf(
  findings: readonly Finding[],
  self: string,
  commonRemedy: string | undefined
): HealthProblem[] {
  const kinds = new Set(findings.map(({ kind }) => kind))
  const distinct = findings.filter(({ repeats }) => !repeats?.some((kind) => kinds.has(kind)))
  return distinct.map((finding) => {
    const { kind, level = 'warn', nodes = [self], message, isShortage } = finding
    const remedy = isShortage && commonRemedy !== undefined ? commonRemedy : finding.remedy
    return { kind, level, nodes, message, remedy, effects: effectsOf(finding) }
  })
}

export function effectsOf({
  failing,
  isDegraded,
  unready,
  beforeStop
}: Finding): HealthProblem['effects'] {
  const effects: HealthProblem['effects'][number][] = []
  if (failing !== undefined) effects.push('failing')
  if (isDegraded) effects.push('degraded')
  if (unready !== undefined) effects.push('unready')
  if (beforeStop !== undefined) effects.push('stop-unsafe')
  return effects
}
