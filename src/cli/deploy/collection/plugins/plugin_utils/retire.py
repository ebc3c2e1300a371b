"""Plans the removal of hosts, the revocation of keys, and the destruction of the whole system."""
import re
from pathlib import Path

from ..module_utils.common import CERTS, CHOICES_YML, CONFIGS, CONTROL_YML, SERVER_YML, Json, address_of, has_finding, major, mount_unit
from . import certificates
from .choices import HOST_LISTS
from .hostlist import fold, parse
from .site import Remarks, Site


def drives_text(site: Site, host: str) -> str:
    return f"its drives {', '.join(site.setting(host, 'drives'))}".rstrip()


def clear_host(site: Site, host: str, steps: Remarks) -> Json:
    """Returns the settings of the module "retire". It takes only the files of daos-deploy, and the drives with this system's label."""
    survey = site.surveys[host]
    places = {place: path for path, text in survey["texts"].items() if path.endswith(".mount")
              for place in re.findall("(?m)^Where=(.*)", text)}
    mounts = sorted(places, reverse=True)  # an inner mount goes first
    units = {mount_unit(place): places[place] for place in mounts}
    units.update({unit: path for unit in ("daos_agent", "daos_server") if (path := f"/etc/daos/{unit}.yml") in survey["texts"]})
    erase = []
    if host in site.ranks and site.is_member(host) and SERVER_YML not in survey["texts"]:
        site.notes.add(host, f"it has no daos_server.yml, so {drives_text(site, host)} are not erased; if it was reinstalled, "
                       "they still hold data, so erase them yourself, or bring it back first")
    for drive in survey.get("configured_drives", []):
        if drive["own"]:
            erase.append(drive["name"])
            steps.add(host, f"ERASE {drive['name']}")
        elif drive.get("holds") or "error" in drive:
            site.notes.add(host, (drive.get("error") or f"{drive['name']} holds {drive['holds']}") +
                           "; it has no label that this server knows, and is left alone")
    files = [f"{CERTS}/{name}" for name in certificates.FILES] + [path for path in (*units.values(), *CONFIGS) if path in survey["texts"]]
    files = sorted(set(files).intersection(survey["files"]), key=lambda path: (path == SERVER_YML, path))
    for key in {site.choices[name].get("encryption_key_file") for name in ("server_options", "engine_options")} - {None}:
        if "daos_server" in units:
            site.notes.add(host, f"it keeps its master key {key}; delete that if nothing needs it")
    if units or files:
        steps.add(host, f"stop {', '.join(units)}; " * bool(units) + "delete the configuration and the keys")
    return {"mounts": mounts, "lazy": bool(site.options.destroy), "units": list(units), "erase": erase, "files": files}


def without(choices: Json, hosts: list[str]) -> Json:
    return {**choices, **{key: [host for host in choices[key] if host not in hosts] for key in HOST_LISTS},
            "hardware": {host: settings for host, settings in choices["hardware"].items() if host not in hosts}}


def former_admins(site: Site, steps: Remarks, hosts: Json, system: Json) -> list[str]:
    """Plans to delete the administrator's key on hosts that have left "admins". Returns those of them that this plan cannot change.

    A host that has left all lists is known only from the servers' copies of the choices."""
    stored = {site.config(host, CHOICES_YML).get("admins", "") for host in site.members if site.choices["admins"]} - {""}
    named = site.choices["former_admins"] + [host for text in sorted(stored) for host in parse(text)]
    holders = [host for host, survey in site.surveys.items() if CONTROL_YML in survey["texts"]]
    left = [host for host in dict.fromkeys(holders + named) if host not in site.admins + site.options.remove and
            (host not in site.surveys or host in holders or f"{CERTS}/admin.key" in site.surveys[host]["files"])]
    directory = Path(site.choices["certificates"])
    settings = {"authorities": "".join(certificates.text_of(directory / name) for name in (certificates.CA, certificates.FORMER))}
    for host in left:
        if host in site.changeable:
            hosts[host]["former_admin"] = settings
        elif host not in site.staying and site.options.limit is None:
            system.setdefault("outsiders", {})[host] = settings
        else:
            site.notes.add(host, "it keeps the administrator's key until a run includes it")
            continue
        steps.add(host, "delete the administrator's key")
    return [host for host in left if host not in site.changeable]


def named_keys(site: Site, steps: Remarks) -> list[str]:
    """Returns the keys of --revoke-key."""
    directory, name = Path(site.choices["certificates"]), site.options.revoke_key
    images = sorted(path.stem for path in directory.glob("agents/*@*.crt"))
    if name in images:
        steps.add("", f"revoke the key {name}; the nodes of that image lose their mounts and their access")
        return [f"agents/{name}"]
    if name != "shared":
        site.problems.add("", f"--revoke-key takes {' or '.join(['shared', *images])}; --remove revokes the key of a host")
    elif not certificates.can_issue(directory):
        site.problems.add("", f"{directory} lacks the key of the CA, so hosts need the shared keys; use dmg system revoke-key")
    for host in certificates.sharing_hosts(site) if name == "shared" else []:
        site.problems.add(host, "it still has a shared key; run daos-deploy once without --revoke-key")
    steps.add("", "revoke the shared keys; images from 7.0.0 and all other hosts that still have them lose their access")
    return ["agent", "admin"]


def revoke(site: Site, steps: Remarks, system: Json) -> None:
    """Plans to revoke the keys of removed hosts and of former administrators. A later run does what the system cannot do yet."""
    directory = Path(site.choices["certificates"])
    if site.options.limit is not None or site.options.certificates == "replace":
        return
    admins = [path.stem for path in sorted(directory.glob("admins/*.crt")) if site.choices["admins"] and path.stem not in site.admins]
    keys = [f"admins/{host}" for host in admins] + [f"{kind}/{host}" for host in site.options.remove for kind in ("agents", "admins")]
    keys = [key for key in dict.fromkeys(keys) if (directory / f"{key}.crt").exists()]
    able = bool(site.system) and not has_finding(site.system, "system_not_upgraded") and \
        any(major(one.get("release")) >= 8 for one in site.system["members"])
    for key in keys:
        steps.add(key.partition("/")[2], f"{'revoke' if able else 'give up'} its key for {'dmg' if 'admins/' in key else 'the agent'}")
    if able and (directory / certificates.TO_REVOKE).exists():
        steps.add("", "revoke the keys that an earlier run has given up")
    if site.options.revoke_key:
        keys += named_keys(site, steps)
    elif (directory / certificates.SHARED).exists() or certificates.sharing_hosts(site) and certificates.can_issue(directory):
        site.notes.add("", "copies of the shared keys stay valid; once each host and image has its own, and the system is upgraded, "
                       "run daos-deploy --revoke-key shared")
    if keys:
        system["give_up"] = {"directory": str(directory), "keys": keys}
    if (texts := certificates.to_revoke(directory, keys)) and able:
        system["revoke"] = {"directory": str(directory), "certificates": texts}
    elif texts:
        remedy = "run 'dmg system upgrade'" if site.system else "start the system"
        remarks = site.problems if site.options.revoke_key else site.notes
        remarks.add("", f"no key can be revoked yet, so copies stay valid; {remedy}, and then run daos-deploy again")


def new_keys(site: Site, steps: Remarks) -> Json:
    """Plans new keys after a destruction, so that the keys on absent hosts, and any copies, do not open the next system."""
    directory = Path(site.choices["certificates"])
    if not steps or certificates.are_missing(directory):
        return {}
    if not certificates.are_all_ours(directory):
        site.notes.add("", f"{directory} has other files too, so its keys stay; give the next system another --certificates")
        return {}
    steps.add("", f"replace all keys and certificates in {directory}, for the next system")
    return {"new_keys": str(directory)}


def remove(site: Site, steps: Remarks, hosts: Json, system: Json) -> None:
    members = [host for host in site.options.remove if host in site.ranks and site.is_member(host)]
    if members and not site.system:
        site.problems.add(fold(members), "the system does not answer, so the data cannot be moved; start it, or name a host that runs "
                          "with --admins, and run daos-deploy without --remove first")
    for one in site.strays if (unmatched := [host for host in members if not site.ranks[host]]) else []:
        site.problems.add(fold(unmatched), f"it may be rank {one['rank']}, whose address {address_of(one)} no server has; "
                          f"start that rank, or first run on {site.dmg_host}: dmg system remove --ranks={one['rank']}")
    # dmg may refuse, so it goes before any other step, unless one of those must make room or bring a server back.
    step = "remove" if system.keys() & {"format", "pool", "certificates"} or site.returning or not site.dmg_answers else "remove_first"
    for host in site.options.remove:
        ranks = site.ranks.get(host, [])
        for one in ranks:
            system.setdefault(step, {"ranks": []})["ranks"].append(one["rank"])
        if ranks:
            running = any(one["state"] == "joined" for one in ranks)
            steps.add(host, f"{'move its data to' if running else 'rebuild its data on'} the other servers, and remove it from the system")
        if host in site.surveys:
            hosts[host]["retire"] = clear_host(site, host, steps)
        else:
            data = f", and the data on {drives_text(site, host)}" * (host in site.ranks)
            site.notes.add(host, f"it does not answer, so it keeps its files{data}")
        if host in site.ranks:
            site.notes.add(host, "all servers share one key, which cannot be revoked; if it may have a copy, run --replace-certificates")
        steps.add(host, "drop it from the choices")
        system["retired"] = True
    if members and len(site.listed) < 3:
        site.notes.add("", "with fewer than three servers, the management service does not survive the loss of one")


def destroy(site: Site) -> Json:
    steps, name = Remarks(), site.options.destroy
    absent = [host for host in site.choices["servers"] if host not in site.surveys]
    for host, config in site.configs.items():
        if config["name"] != name:
            site.problems.add(host, f"it belongs to the system {config['name']}, not to {name}; correct the servers")
    if name != site.choices["name"]:
        site.problems.add("", f"this system is called {site.choices['name']}, not {name}")
    if site.members and not site.system and not site.options.force:
        site.problems.add("", "the system does not answer, so nothing tells whether its data is protected; start it, or add --force")
    for text in site.system.get("protections", []):
        site.problems.add("", text)
    for pool in site.system.get("pools", []):
        steps.add("", f"DESTROY pool {pool} with all its data")
    hosts = {host: {"retire": clear_host(site, host, steps)} for host in site.surveys}
    for host in absent:
        site.notes.add(host, f"it keeps its keys, and the data on {drives_text(site, host)}; it is dropped from the choices")
    site.stop_on_problems()
    if not steps and site.choices["formatted"]:
        steps.add("", "note in the choices that no server is formatted")
    keys = new_keys(site, steps)
    return {"steps": steps.lines(), "notes": site.notes.lines(), "faults": [], "dropped": [], "choices": site.choices,
            "choices_after": {**without(site.choices, absent), "formatted": []}, "hosts": hosts, "trials": {"engines": [], "hosts": {}},
            "system": {"dmg_host": site.dmg_host, "retired": True, **keys, **({"destroy": True} if site.system else {})}}
