// Finds, in one pass over a WebAssembly function of the interpreter, where it needs probes. A probe
// is inserted code that charges the handler a "step", and traps when its steps run out. The aim is
// to insert few probes, and still leave no way to run for long without passing one.
//
// The function's body and each loop in it are scopes. A scope is *covered* at a point if every path
// to that point from the scope's start (for a loop: from its header, in the current iteration)
// passes a probe. Two rules make the step count an upper bound on the work:
//
//   1. A call that may run for long is made only where the function's own scope is covered, or if
//      the callee is certain to pass a probe itself. So recursion is counted.
//   2. A branch goes back to a loop's header only where that loop's scope is covered. So iteration
//      is counted.
//
// The analysis needs only one number. A probe covers all enclosing scopes, so the covered scopes
// are always the outermost ones, and `covered` counts them. Where paths merge, the minimum applies.
// Loops need no second pass, because whatever is covered on entry stays covered on every back edge.
// Unreachable code counts as fully covered. The dispatch site and bulk operations always have
// probes of their own.
//
//     func                            covered 0 of 1 scope
//       loop                                  0 of 2
//         call $certain                       2 of 2    it pays at its own entry
//         br_if 0                                       goes back covered: no probe
//       end                                   1 of 1
//       call_indirect                                   the function is covered: no probe
//       loop                                  1 of 2
//         br_if 0                                       not covered: spends a step when it goes
//                                                       back
//       end
//     end
import { branchTargets, type Code, type FunctionCode } from './code.ts'
import { isBulk, OP } from './instructions.ts'

/** Where the walk found that a probe is needed. */
export interface ProbeSite {
  readonly at: number
  /** At the function's `entry`, `before` a branch, or only when a br_if is `taken`. */
  readonly place: 'entry' | 'before' | 'taken'
  readonly steps: number
}

export interface Coverage {
  /** In the order of the code. */
  readonly sites: readonly ProbeSite[]
  /**
   * Whether every call of the function passes a probe before it returns, and before it makes a call
   * that may run for long.
   */
  readonly certain: boolean
}

/** What is known about a callee: `bounded` (placement.ts), `certain` as above, or nothing. */
export type Callee = 'bounded' | 'certain' | 'unknown'

/**
 * A function entry, or a loop iteration with calls, also pays for the bounded functions that it
 * calls.
 */
const STEPS = { entry: 2, pass: 1, passWithCalls: 2 } as const

/**
 * @param callee classifies a callee; the answer must not depend on the function being analysed
 * @param dispatch the instruction that fetches bytecode: it has a probe of its own
 */
export function coverage(
  code: Code,
  body: FunctionCode,
  callee: (index: number) => Callee,
  dispatch: number | undefined
): Coverage {
  const { sites, certain, needsEntry } = walk(code, body, callee, dispatch, 0)
  if (!needsEntry) return { sites, certain }
  // A call breaks rule 1, so the function gets a probe at its entry. That changes the coverage, so
  // the function is walked again.
  const probe: ProbeSite = { at: body.first, place: 'entry', steps: STEPS.entry }
  return { sites: [probe, ...walk(code, body, callee, dispatch, 1).sites], certain: true }
}

/** A block, loop or `if` that is open at the current instruction, and that a branch may target. */
interface Label {
  readonly kind: 'block' | 'loop' | 'if'
  /** The number of scopes that are open inside this block. */
  readonly depth: number
  /** For an `if`: the coverage before it, which also applies to the path that skips it. */
  readonly before: number
  /** The minimum coverage of all paths that branch to its end. */
  joined: number
  /** For a loop: whether it contains a call so far. */
  calls: boolean
}

/**
 * The pass over the function's instructions. `depth` is the number of open scopes.
 * @param coveredAtEntry 1 if the function has a probe at its entry
 */
function walk(
  code: Code,
  body: FunctionCode,
  callee: (index: number) => Callee,
  dispatch: number | undefined,
  coveredAtEntry: 0 | 1
): Coverage & { readonly needsEntry: boolean } {
  const sites: ProbeSite[] = []
  const labels: Label[] = []
  let depth = 1
  let covered: number = coveredAtEntry
  let needsEntry = false

  const open = (kind: Label['kind']) => {
    if (kind === 'loop') depth++
    labels.push({ kind, depth, before: covered, joined: Number.POSITIVE_INFINITY, calls: false })
  }
  const close = () => {
    const label = labels.pop()!
    covered = Math.min(covered, label.joined, label.kind === 'if' ? label.before : covered)
    if (label.kind === 'loop') depth--
    covered = Math.min(covered, depth)
  }
  const target = (label: number) => labels[labels.length - 1 - label]!
  const goesBackUncovered = (label: number) =>
    target(label).kind === 'loop' && covered < target(label).depth
  // Records a forward branch to the end of a block.
  const leave = (label: number) => {
    const { kind, joined } = target(label)
    if (kind !== 'loop') target(label).joined = Math.min(joined, covered)
  }
  // Places a probe on a branch that goes back to a loop's header.
  const pass = (at: number, place: ProbeSite['place'], label: number) => {
    sites.push({ at, place, steps: target(label).calls ? STEPS.passWithCalls : STEPS.pass })
  }
  const call = (known: Callee) => {
    if (known !== 'bounded') for (const label of labels) label.calls = true
    if (known === 'certain') covered = depth
    if (known === 'unknown' && covered === 0) needsEntry = true
  }

  open('block')
  for (let at = body.first; at < body.afterLast; at++) {
    const operand = code.operand[at]!
    switch (code.opcode[at]) {
      case OP.block:
        open('block')
        break
      case OP.loop:
        open('loop')
        break
      case OP.if:
        open('if')
        break
      case OP.else: {
        // Treat the rest as a block whose end the first arm branches to.
        const { before } = target(0)
        leave(0)
        labels.push({ ...labels.pop()!, kind: 'block' })
        covered = before
        break
      }
      case OP.end:
        close()
        break
      case OP.br:
        if (goesBackUncovered(operand)) pass(at, 'before', operand)
        leave(operand)
        covered = depth
        break
      case OP.brIf:
        if (goesBackUncovered(operand)) pass(at, 'taken', operand)
        leave(operand)
        break
      case OP.brTable: {
        if (at === dispatch) covered = depth
        const targets = branchTargets(code, at)
        const back = targets.find(goesBackUncovered)
        if (back !== undefined) {
          pass(at, 'before', back)
          covered = depth
        }
        targets.forEach(leave)
        covered = depth
        break
      }
      case OP.return:
        leave(labels.length - 1)
        covered = depth
        break
      case OP.unreachable:
        covered = depth
        break
      case OP.call:
        call(callee(operand))
        break
      case OP.callIndirect:
        call('unknown')
        break
      case OP.bulk:
        if (isBulk(operand)) covered = depth
    }
  }
  return { sites, certain: covered > 0, needsEntry }
}
