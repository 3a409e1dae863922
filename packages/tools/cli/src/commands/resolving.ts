// The commands that make one version of an object's siblings, as `halley get` and `halley inspect`
// suggest them.
import { quoted } from '@halley/cli-kit'
import { isClassName } from '@halley/model'

export interface InspectedVersion {
  readonly kind: string
  readonly handlers: readonly string[]
  readonly codeHash?: string | undefined
  readonly upgradeFailure?: object | undefined
}

/** No lines if there is only one version. */
export function showResolving(
  key: string,
  versions: readonly InspectedVersion[],
  context = ''
): string[] {
  const live = versions.filter(({ kind }) => kind === 'value')
  const active = live.filter(({ codeHash }) => codeHash !== undefined)
  if (live.length < 2) return []
  if (active.length === 0)
    return [
      'To resolve the versions, combine them into one value, and put it with this context:',
      `  halley put ${quoted(key)} --value … --context ${context}`
    ]
  if (active.length < live.length)
    return [
      'An object with code has a value beside it. This gives VALUE to its onUpdate, and removes the value beside it:',
      `  halley set ${quoted(key)} VALUE --update`
    ]
  if (active.some(({ upgradeFailure }) => upgradeFailure !== undefined))
    return [
      'A version could not be upgraded. Deploy code whose onUpgrade accepts its state:',
      ...showDeploy(key)
    ]
  const update = [
    'Or send an update as the creator of a single object. It changes the last version, which replaces the others:',
    `  halley put ${quoted(key)} --value … --update --context ${context}`
  ]
  const takesUpdates = active.every(({ handlers }) => handlers.includes('onUpdate'))
  return [
    'To merge the versions, deploy code with an onMerge:',
    ...showDeploy(key),
    ...(takesUpdates ? update : [])
  ]
}

/** An inspection does not tell an instance from a single object with such a key. */
function showDeploy(key: string): string[] {
  const [, name = ''] = /^([^/]+)\/./s.exec(key) ?? []
  const ofClass = isClassName(name)
    ? [`  halley deploy FILE   (if it is an instance of the class ${name})`]
    : []
  return [...ofClass, `  halley deploy ${quoted(key)} FILE`]
}
