// @halley/project: an author's project. It finds, compiles and tries the project's code, deploys
//   it, and serves it during development.

/** Loaded on demand, with a node and the bundler, so that the other commands start faster. */
export const loadDevServer = () => import('./dev/serve.ts')
/** Loaded on demand too, with the simulator. */
export const loadSession = () => import('./trial/session.ts')

export {
  apply,
  type Compiled,
  compileAll,
  type Deployed,
  isDeployed,
  plan
} from './deploy/deploy.ts'
export { dryRun, SAMPLE } from './deploy/dry-run.ts'
export { buildPage } from './deploy/page.ts'
export * from './deploy/release.ts'
export { remoteClasses } from './deploy/remote.ts'
export type { AppOptions } from './dev/serve.ts'
export { codeFilesOf, isDeployable, type Project, settingsOf } from './files.ts'
export { leftOutOf } from './left-out.ts'
export { newInstance } from './trial/instance.ts'
export { savedCode } from './trial/saved-code.ts'
export type { Session } from './trial/session.ts'
export { classFailure, failure, methodFailure, show, showValue } from './trial/show.ts'
export { check, showWarning, warnAbout, withNodeWarnings, withSandbox } from './trial/warnings.ts'
