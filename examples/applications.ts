// The applications that `halley serve` starts. Each is loaded only when it is asked for.
import { type Application, load } from './serving.ts'

export { type Application, listen } from './serving.ts'

const MODULES: Readonly<Record<string, () => Promise<unknown>>> = {
  archive: () => import('./archive/serve.ts'),
  rendezvous: () => import('./rendezvous/serve.ts'),
  telephone: () => import('./telephone/serve.ts'),
  topics: () => import('./topics/serve.ts'),
  'web-cache': () => import('./web-cache/serve.ts')
}

export function loadApplication(name: string): Promise<Application> {
  return load(MODULES[name] ?? (() => Promise.reject(new Error(`there is no application ${name}`))))
}
