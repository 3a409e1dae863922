// Starts `echo.ts` in its own process.
import { fileURLToPath } from 'node:url'
import { Program } from '../../../../test/support/program.ts'

export interface Child {
  readonly id: string
  readonly addresses: string[]
  kill(): void
  pause(): void
  resume(): void
}

export async function startEcho(bootstrap: readonly string[]): Promise<Child> {
  const script = fileURLToPath(new URL('./echo.ts', import.meta.url))
  const echo = new Program(process.execPath, [script, ...bootstrap], { stderr: 'inherit' })
  return {
    ...JSON.parse(await echo.says('{')),
    kill: () => void echo.child.kill('SIGKILL'),
    pause: () => void echo.child.kill('SIGSTOP'),
    resume: () => void echo.child.kill('SIGCONT')
  }
}
