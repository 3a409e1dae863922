// The findings and log lines about UDP: another program has the node's UDP port, or the node cannot
// punch holes through NAT.
import type { UntimedEvent } from './event-monitor.ts'
import type { Finding } from './findings.ts'

const REMEDY = 'Give that program or this node another port'

function problemAt(port: number): string {
  return `UDP port ${port} is in use by another program, so other nodes have to connect for their lookups`
}

export function takenPortFinding(port: number): Finding {
  const message = problemAt(port)
  return {
    kind: 'udp-port-taken',
    message,
    remedy: REMEDY,
    warning: `${message}: ${REMEDY.toLowerCase()}`
  }
}

/** @param cause undefined if the node has the port now */
export function udpPortEvent(port: number, cause: string | undefined): UntimedEvent {
  const details = { port }
  if (cause === undefined)
    return {
      level: 'info',
      event: 'udp-port-open',
      message: `this node now has UDP port ${port}`,
      details
    }
  const remedy = `${REMEDY}. This node keeps trying`
  return {
    level: 'warn',
    event: 'udp-port-taken',
    message: problemAt(port),
    cause,
    remedy,
    details
  }
}

export function punchEvent(cause: string): UntimedEvent {
  return {
    level: 'warn',
    event: 'hole-punching-unavailable',
    message: 'this node cannot punch holes, so its connections to peers behind NAT stay relayed',
    cause,
    remedy: 'Check that the package udx-native is installed, and has a build for this machine'
  }
}
