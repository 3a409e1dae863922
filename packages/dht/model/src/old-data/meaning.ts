// Tells which behaviours a bundle (an object's compiled code) has, where that depends on the
// release that compiled it. Deployed code keeps its behaviour until it is compiled again.
//
// A bundle does not name its release. A version in it would give every class a new hash at each
// upgrade, and so run every `onUpgrade` again. So each fact is read from a text that the compiler
// has written since that release, and has to keep writing (test/releases/released/programs). What a
// bundle declares is in ../record/bundle.ts and sandbox/src/rules.ts.
import { classNameOf, isWorkflow, requestedGroups } from '../record/bundle.ts'

/** Each fact is computed when it is read, because it may take a search through megabytes. */
export interface Meaning {
  /**
   * Since 0.3.0: a class answers a dry run of its constructor, and upgrades its state by the node's
   * plan.
   */
  readonly hasTrials: boolean
  /** Since 0.3.0: `undefined` is an argument of its own. */
  readonly hasUndefinedArguments: boolean
  /** Since 0.4.0: the dry run of a constructor marks all migrations as finished. */
  readonly marksMigrationsInTrial: boolean
  /** Since 0.5.0: a room runs `onJoin` again when something that it has read changes. */
  readonly rechecksConnections: boolean
  /**
   * Since 0.5.0: a query leaves out the instances whose upgrade fails, instead of failing itself.
   */
  readonly omitsFailedUpgrades: boolean
  /** Since 0.6.0: events and signals follow the DOM standard. False for code that has neither. */
  readonly followsDom: boolean
  /**
   * Since 0.6.0: the stacks of disposers follow the standard, and classes have them too. False for
   * code that disposes of nothing.
   */
  readonly hasStandardDisposal: boolean
}

export function meaningOf(code: string): Meaning {
  const isSince03 = () =>
    classNameOf(code) === undefined || isWorkflow(code) || code.includes('halley.construct')
  // A function of the runtime of classes (ordered/aso/src/guest/class.js).
  const isSince05 = () => /function wrongPart\d*\(signature/.test(code)
  return {
    get hasTrials() {
      return isSince03()
    },
    get hasUndefinedArguments() {
      return isSince03()
    },
    get marksMigrationsInTrial() {
      return !code.includes('"halley.migrations")]?.adapt(')
    },
    get rechecksConnections() {
      return isSince05()
    },
    get omitsFailedUpgrades() {
      return isSince05()
    },
    get followsDom() {
      return requestedGroups(code).includes('dom')
    },
    get hasStandardDisposal() {
      // A message in ordered/aso/src/guest/disposable.js.
      return code.includes('"a resource must be an object"')
    }
  }
}
