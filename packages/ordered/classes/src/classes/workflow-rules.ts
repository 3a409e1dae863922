// Chooses the rules of a workflow's new version: the revision of the runtime's behaviour under which its runs execute (dht/model/src/rules.ts).
// Only a node can choose, because a file that names no rules keeps those of the version that it replaces.
// The choice is written into the stored code, so a rollback, a backup and a node of an earlier release of Halley all find it there.

import { HalleyError } from '@halley/local-client'
import {
  declaredRules,
  mayInheritRules,
  nameOfRules,
  RULE_NAMES,
  RULES,
  rulesOfLevel,
  workflowUnder
} from '@halley/model'

export interface RuledCode {
  readonly code: string
  readonly warnings: readonly string[]
}

/** What the loaded code exports as `rules`. A bundler of an earlier release of Halley has not read it. */
export interface ExportedRules {
  readonly rules?: number | undefined
  /** Describes a value that names no revision. An earlier program may use the export for something else. */
  readonly unknownRules?: string | undefined
}

/** @param former the code of the version that it replaces */
export function withChosenRules(
  code: string,
  { rules: named, unknownRules }: ExportedRules,
  former: string | undefined
): RuledCode {
  if (named !== undefined) return { code: workflowUnder(code, named), warnings: [] }
  const inherits = former !== undefined && mayInheritRules(code)
  const rules = declaredRules(inherits ? former : code)
  const [name, latest] = [nameOfRules(rules), nameOfRules(RULES.declaredCleanup)]
  const line = (value: string) => `"export const rules = '${value}'"`
  const advice =
    name === latest ? line(name) : `${line(name)} to keep them, or ${line(latest)} and declare its cleanup`
  const whose = inherits ? ', as the version before' : ''
  const allowed = RULE_NAMES.map((one) => `'${one}'`).join(', ')
  const problem =
    unknownRules === undefined
      ? 'the workflow does not name its rules, so it'
      : `the export "rules" is ${unknownRules}, and not one of ${allowed}, so the workflow`
  return {
    code: workflowUnder(code, rules),
    warnings: [`${problem} has those of ${name}${whose}; write ${advice}`]
  }
}

/** @param readByAll the lowest protocol level of the members @throws HalleyError */
export function refuseNewerRules(code: string, readByAll: number): void {
  if (declaredRules(code) < RULES.declaredCleanup || rulesOfLevel(readByAll) >= RULES.declaredCleanup) return
  throw new HalleyError(
    'CODE_INVALID',
    `the workflow has rules = '0.5', but a member of the cluster runs a release before 0.5.0, which lacks them. Upgrade all nodes first; "halley status" shows their versions`
  )
}
