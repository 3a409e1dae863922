// @halley/servers: the applications that `halley serve` starts (docs/more/applications.md). They
//   use their node only through the public API.
import type { Application } from './common/serving.ts'

export { type Application, helpOf, listen } from './common/serving.ts'

/** Each application is loaded only on demand, because loading compiles its objects. */
const MODULES: Readonly<Record<string, () => Promise<{ application: Application }>>> = {
  archive: () => import('./archive/application.ts'),
  rendezvous: () => import('./rendezvous/application.ts'),
  telephone: () => import('./telephone/application.ts'),
  topics: () => import('./topics/application.ts'),
  'web-cache': () => import('./web-cache/application.ts')
}

export async function loadApplication(name: string): Promise<Application> {
  const load = MODULES[name]
  if (load === undefined) throw new Error(`there is no application ${name}`)
  return (await load()).application
}
