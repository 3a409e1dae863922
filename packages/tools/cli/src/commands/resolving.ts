// The advice that `halley get` and `halley inspect` print if an object has concurrent versions
// (siblings): the commands that resolve them into one. This file defines no command itself.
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

/**
 * The commands that deploy new code for the key. A key such as `seats/7` gets two, because an
 * inspection does not tell whether it is an instance of a class or a single object.
 */
function showDeploy(key: string): string[] {
  const [, name = ''] = /^([^/]+)\/./s.exec(key) ?? []
  const ofClass = isClassName(name)
    ? [`  halley deploy FILE   (if it is an instance of the class ${name})`]
    : []
  return [...ofClass, `  halley deploy ${quoted(key)} FILE`]
}
