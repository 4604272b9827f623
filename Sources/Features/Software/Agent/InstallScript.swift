/// The script that tries a new muster, and then installs it. It runs in a unit of its own, and so
/// outlives the agent.
///
/// For the trial, the new program and its unit are only mounted over the installed ones. So the way
/// back is to unmount them, which a power cut does too, and the package manager sees only a release
/// that has worked on this machine.
///
/// The script is of the earlier release, and the agent that it talks to of the later one. So the
/// unit's name, and the files `ready` and `result`, must stay as they are.
enum InstallScript {
  static let unit = "muster-upgrade.service"
  /// The directory with `ready` and `result`. A reboot empties it, and a full disk does not matter.
  static let notes = "/run/muster-upgrade"
  /// What the script writes after the turn's index if the release is installed.
  static let success = "installed"
  /// The files of a package that decide whether its agent starts, below the prefix.
  static let files = ["bin/muster", "lib/systemd/system/muster.service"]

  /// Its arguments are the directory, the turn's index, the version, the format and the prefix.
  static let text = #"""
    set -u
    export LC_ALL=C
    turn=$2 version=$3 format=$4 prefix=$5 notes=\#(notes)
    mkdir -p $notes
    echo "$turn its script has ended early. There: journalctl -eu \#(unit)" >$notes/result
    cd "$1" || exit
    files="\#(files.joined(separator: " "))"

    agent() { systemctl show --property MainPID --value muster.service; }

    cover() {
      for file in $files; do
        if selinuxenabled 2>/dev/null; then chcon --reference "$prefix/$file" "new/$file"; fi
        mount --bind "new/$file" "$prefix/$file" || return
      done
      systemctl daemon-reload
    }

    uncover() {
      for file in $files; do
        while findmnt --mountpoint "$prefix/$file" >/dev/null; do
          umount --lazy "$prefix/$file" || exit
        done
      done
      systemctl daemon-reload
    }

    # The new agent writes its version once it has reached the leader, and its components work.
    becomes_ready() {
      : >$notes/ready
      timeout 120 systemctl restart muster.service || return
      trial=$(agent)
      for _ in $(seq 240); do
        [ "$trial" != 0 ] && [ "$(agent)" = "$trial" ] || return
        [ "$(cat $notes/ready)" != "$version" ] || return 0
        sleep 1
      done
      return 1
    }

    # Updates of the operating system may hold dpkg's lock.
    install_deb() {
      for _ in $(seq 60); do
        said=$(dpkg --install package 2>&1) && return
        case $said in *" locked by "*) sleep 5 ;; *) break ;; esac
      done
      echo "$said"
      return 1
    }

    # A power cut must leave each of the two files whole.
    install_tar() {
      tar -C "$prefix" -xf package $(printf -- '--exclude %s ' $files) || return
      for file in $files; do
        cp -p "new/$file" "$prefix/$file.new" && sync "$prefix/$file.new" &&
          mv "$prefix/$file.new" "$prefix/$file" || return
      done
      sync --file-system "$prefix" && systemctl daemon-reload
    }

    uncover
    if ! cover 2>$notes/output; then
      result="muster $version cannot be tried: $(tail -n 1 $notes/output)"
      uncover
    elif becomes_ready; then
      uncover
      result=\#(success)
      if ! "install_$format" >$notes/output 2>&1; then
        cause=$(grep -i -m 1 -A 1 error $notes/output || tail -n 1 $notes/output)
        result="muster $version works, but its installation failed: $cause"
      fi
    else
      uncover
      result="muster $version did not become ready, so the node has its earlier program again."
      result="$result There: journalctl -eu muster"
    fi
    echo "$turn $result" >$notes/result
    # The Debian package has restarted the agent by itself.
    if [ "$result" != \#(success) ] || [ "$(agent)" = "$trial" ]; then
      systemctl restart muster.service
    fi

    """#
}
