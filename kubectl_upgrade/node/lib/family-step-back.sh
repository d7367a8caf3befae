# Restoring the previous kubelet depends on the package family, which is an argument of the action.

# include_step_back FAMILY: define `step_back`. Returns 1 for a family that has none.
include_step_back() {
    case $1 in
        apt) include apt-sandbox step-back ;;
        dnf) include dnf step-back ;;
        zypper) include zypper step-back ;;
        binary) include binary-step-back ;;
        *) return 1 ;;
    esac
    # an interrupted attempt may have left packages without their holds
    [ "$1" = binary ] || [ ! -e "$UPGRADE_CP_KEEP/holds" ] || restore_holds
}
