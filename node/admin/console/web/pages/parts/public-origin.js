// The address at which listeners reach the cluster.

import { session } from "../../lib/session.js";
import { clusterStatus } from "../../lib/status.js";

/**
 * It uses HTTPS if the console has a real certificate, because HTTPS sites cannot embed a plain player. Await the status first.
 * @param {Api.MountInfo} mount
 */
export function publicOrigin(mount) {
  if (location.protocol !== "https:" || session().is_self_signed)
    return new URL(mount.listen_urls[0] ?? location.href).origin;
  const url = new URL(location.origin);
  const domain = clusterStatus()?.domain;
  // A single node's name would stop working when that node dies.
  if (domain && url.hostname.endsWith(`.${domain}`)) url.hostname = domain;
  return url.origin;
}
