// Tells events.js that the bundle was made by release 0.6.0 or later. Earlier bundles keep the order in which their listeners ran, because the journals of
// their runs depend on it.
import { share } from '../host.js'

share({ followsDom: true })

export default {}
