// Browser shims for the Node.js globals that the cores and the sandbox use. bin/build.ts injects
// them into the modules that use them.
export { Buffer } from './buffer.ts'

/** Uses a MessageChannel, because `setTimeout` would wait for at least four milliseconds. */
export function setImmediate(callback: () => void): void {
  const { port1, port2 } = new MessageChannel()
  port1.addEventListener('message', () => {
    port1.close()
    callback()
  })
  port1.start()
  port2.postMessage(null)
}
